# suite.sh: the S3 tier's requests and bytes, on a test bucket with 50 ms of latency.
# shellcheck shell=bash
part epoch "the GETs for reading 10,000 evicted files of 16 KiB in order"
part random "the bytes fetched for 1,000 random reads of 4 KiB from an evicted file of 1 GiB"
part readers "256 readers of evicted files on six servers: errors, bytes, and each one's share"
part upload "the connections of one volume's upload, with 8 MiB/s for each"
part point "the bytes of a recovery point after 1,000 changes, with up to a million files"
part encryption "uploads and cold reads with a key file, beside a plain bucket, without latency"
size ROUNDS 3 1
