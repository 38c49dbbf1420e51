# python.sh: runs the tests of python/ on a wheel that is installed below $T_DIR. Source it after tap.sh.
# shellcheck shell=bash
#
#   python_use NAME        sets $python to that environment of scripts/python-env.sh, or skips the case
#   python_install         builds the wheel and installs it
#   python_test NAME...    runs python/tests/test_NAME against $CLUSTER_ADDR; a result for each test

python_use() {
	python=$T_TOP/build/dl/python-$1/bin/python
	[ -e "${python%/bin/python}/stamp" ] || skip_all "no Python environment: scripts/python-env.sh $1 needs micromamba"
	mkdir -p "$T_DIR/tmp"
	export TMPDIR=$T_DIR/tmp PYTHONNOUSERSITE=1
	# In offline mode, datasets refuses every URL. Nothing here needs the Hub.
	export HF_HOME=$T_DIR/hf HF_HUB_OFFLINE=1 HF_DATASETS_OFFLINE=0 HF_UPDATE_DOWNLOAD_COUNTS=0
	export PYTHONPYCACHEPREFIX=${python%/bin/python}/bytecode
	unset PYTHONDONTWRITEBYTECODE
}

python_pip_install() { # SOURCE
	"$python" -m pip install --quiet --no-deps --no-index --no-cache-dir --no-build-isolation --no-compile \
		--target "$T_DIR/site" "$1"
}

python_install() { # from a copy, because setuptools writes beside its sources
	mkdir "$T_DIR/source"
	(cd "$T_TOP" && cp -r --parents python/{claudefs,pyproject.toml,setup.py} LICENSE user/base/version.h "$T_DIR/source")
	CLAUDEFS_LIBRARY=$T_BIN/../lib/libclaudefs.so.1 \
		try "the wheel builds and installs" python_pip_install "$T_DIR/source/python" || exit
	rm -rf "$T_DIR/source"
	export PYTHONPATH=$T_DIR/site
}

python_test() {
	T_SERVERS=$CLUSTER_ADDR tap_from "$python" -m pytest -qq --tb=short -p no:cacheprovider \
		--basetemp "$T_DIR/pytest" "${@/#/$T_TOP/python/tests/test_}"
}
