# deb.mk: `make deb`, the Debian packages that debian/ describes.
.PHONY: deb
deb: all					## Debian packages in build/deb, for `apt install`
	+@scripts/deb.sh
