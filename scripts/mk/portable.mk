# portable.mk: the packages that need only glibc 2.34. They share one build; see scripts/portable.
.PHONY: portable rpm wheel

portable:					## a relocatable archive for any distribution with glibc 2.34, in build/portable
	+@scripts/portable/archive.sh

rpm:						## RPM packages for RHEL 9 and later, in build/rpm
	+@scripts/portable/rpm.sh

wheel:						## the Python package as a manylinux wheel, in build/wheel
	+@scripts/portable/wheel.sh
