# aws_env.sh: keeps tests and benchmarks away from the caller's AWS identity and instance metadata.
# shellcheck shell=bash
unset "${!AWS_@}"
export AWS_EC2_METADATA_DISABLED=true AWS_CONFIG_FILE=/dev/null AWS_SHARED_CREDENTIALS_FILE=/dev/null
