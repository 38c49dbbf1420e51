# `make rpm` (scripts/portable/rpm.sh) packs the portable build with this file, and defines
# claudefs_root, claudefs_version, claudefs_release, claudefs_date and claudefs_packager.

# The files are final: stripped, and linked against glibc 2.34 and their private libraries.
%global debug_package %{nil}
%global __os_install_post %{nil}
%global _build_id_links none
%global __provides_exclude -claudefs[.]so
%global __requires_exclude -claudefs[.]so
%global _binary_payload w6.gzdio

# RHEL 9's default Python is too old. It has 3.12 from 9.4, and that is RHEL 10's default.
%global python_abi 3.12
%global site_packages /usr/lib/python%{python_abi}/site-packages
%global dkms_version 1.%{claudefs_version}
%global dkms_module -m claudefs-fuse -v %{dkms_version}
%global summary_line ClaudeFS is a scale-out POSIX file system.

Name:           claudefs
Version:        %{claudefs_version}
Release:        %{claudefs_release}
Summary:        Scale-out POSIX file system
# With the static and the bundled libraries: see /usr/share/licenses/libclaudefs1/INDEX.
License:        MIT AND GPL-2.0-only AND LGPL-2.1-or-later AND LGPL-3.0-only AND Apache-2.0 AND BSD-2-Clause AND BSD-3-Clause AND OLDAP-2.8 AND Zlib AND curl
Group:          System Environment/Base
Packager:       %{claudefs_packager}
Requires:       claudefs-client = %{version}-%{release}
Requires:       claudefs-server = %{version}-%{release}
Suggests:       claudefs-fuse-dkms libclaudefs-devel python3-claudefs

%description
%{summary_line}
This package installs the server, the client and the library.

%package server
Summary:        Scale-out POSIX file system (server)
Requires:       claudefs-client = %{version}-%{release}
Recommends:     ca-certificates
Suggests:       librdmacm

%description server
%{summary_line}
This package contains claudefsd and its systemd unit.

%package client
Summary:        Scale-out POSIX file system (client and tools)
Requires:       libclaudefs1 = %{version}-%{release}
Recommends:     fuse3
Suggests:       claudefs-fuse-dkms librdmacm

%description client
%{summary_line}
This package contains the mount helper, the manual, and the claudefs command,
which formats, mounts, inspects and checks a file system.

%package -n libclaudefs1
Summary:        Scale-out POSIX file system (shared libraries)

%description -n libclaudefs1
%{summary_line}
This library gives programs access to a file system without a mount. The
package also contains the private libraries of the client and the server.

%package -n libclaudefs-devel
Summary:        Scale-out POSIX file system (development files)
Group:          Development/Libraries
Requires:       libclaudefs1 = %{version}-%{release}

%description -n libclaudefs-devel
%{summary_line}
This package contains the header and the pkg-config file of libclaudefs.

%package -n python3-claudefs
Summary:        Scale-out POSIX file system (Python package)
License:        MIT
BuildArch:      noarch
AutoReq:        no
Requires:       libclaudefs1 >= %{version}-%{release}
Requires:       python(abi) = %{python_abi}
Recommends:     python%{python_abi}dist(fsspec)

%description -n python3-claudefs
%{summary_line}
This package contains an fsspec file system, and datasets and checkpoints for
PyTorch. They need no mount.

%package fuse-dkms
Summary:        Scale-out POSIX file system (optional kernel modules)
License:        GPL-2.0-only
BuildArch:      noarch
Requires:       bpftool dkms dwarves xz zstd

%description fuse-dkms
%{summary_line}
This package contains the source of two modules that speed up a mount, and of
one for NFS gateways. DKMS builds them for Linux 6.12 and newer.

%prep

%build

%install
cp -a '%{claudefs_root}/.' %{buildroot}
mkdir -p %{buildroot}%{site_packages}
mv %{buildroot}/usr/lib/python3/dist-packages/* %{buildroot}%{site_packages}
mv %{buildroot}/usr/share/licenses/claudefs %{buildroot}/usr/share/licenses/libclaudefs1
chmod +x %{buildroot}/usr/src/*/*.sh
for type in fuse fuseblk; do
	ln -s mount.claudefs.8.gz %{buildroot}/usr/share/man/man8/mount.$type.claudefs.8.gz
	ln -s mount.claudefs.8.gz %{buildroot}/usr/share/man/man8/umount.$type.claudefs.8.gz
done
find %{buildroot}/usr/share/man -type f -exec gzip -9n {} +

# The administrator starts a server once it is configured, and restarts one node at a time.
%post server
if [ -d /run/systemd/system ]; then
	systemctl daemon-reload || :
fi

%preun server
if [ "$1" = 0 ] && [ -d /run/systemd/system ]; then
	systemctl --no-reload disable --now claudefsd.service || :
fi

# modules-load.d takes effect only at the next boot.
%post client
if [ -d /run/systemd/system ]; then
	systemctl daemon-reload || :
	modprobe -qb tls 2>/dev/null || :
fi

# The builds of one release have the same module version, so an upgrade removes the old modules
# before it builds the new ones. The build is refused for older kernels, which must not fail the
# installation.
%preun fuse-dkms
dkms remove %{dkms_module} --all -q || :

%posttrans fuse-dkms
dkms add %{dkms_module} -q || :
dkms install %{dkms_module} || :

%post -n libclaudefs1 -p /sbin/ldconfig

%postun -n libclaudefs1 -p /sbin/ldconfig

%files

%files server
/usr/lib/firewalld/services/claudefs.xml
/usr/lib/systemd/system/claudefsd.service
/usr/sbin/claudefsd
%doc /usr/share/man/man5/claudefsd.conf.5.gz
%doc /usr/share/man/man8/claudefsd.8.gz

%files client
/usr/bin/*
/usr/lib/firewalld/services/claudefs-mirror.xml
/usr/lib/modules-load.d/claudefs.conf
/usr/lib/systemd/system-generators/claudefs-generator
/usr/lib/systemd/system/claudefs-*
/usr/sbin/*mount.*
/usr/sbin/claudefs-mirror
/usr/share/bash-completion/completions/*
%doc /usr/share/doc/claudefs
%doc /usr/share/man/man1/*
%doc /usr/share/man/man8/claudefs-*
%doc /usr/share/man/man8/*mount.*

%files -n libclaudefs1
%license /usr/share/licenses/libclaudefs1
/usr/lib64/claudefs
/usr/lib64/libclaudefs.so.1

%files -n libclaudefs-devel
/usr/include/claudefs
/usr/lib64/libclaudefs.so
/usr/lib64/pkgconfig/claudefs.pc

%files -n python3-claudefs
%{site_packages}/claudefs*
%doc /usr/share/doc/python3-claudefs

%files fuse-dkms
/usr/src/claudefs-fuse-%{dkms_version}

%changelog
* %{claudefs_date} %{claudefs_packager} - %{version}-%{release}
- Built from the ClaudeFS source; see docs/guide/upgrade.md.
