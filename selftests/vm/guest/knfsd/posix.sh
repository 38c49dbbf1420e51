# posix.sh: a part of ../knfsd.sh. A selection of the POSIX checks that apply to NFS.
# shellcheck shell=bash

# Left out are ACLs, xattrs, flags that NFS lacks, flock, removed open files and large quantities.
tap_from "$T_PROGS/posix_attrs" p chown_setid write_setid truncate_setid chmod_owner setgid_dir sticky \
	access_supplementary utimens_exact write_times
tap_from "$T_PROGS/posix_data" p read_write two_fds append open_trunc sync_calls direct_io truncate_zero \
	write_beyond_truncate seek_data seek_full fallocate_plain fallocate_punch copy_range copy_range_unsynced mmap_shared
tap_from "$T_PROGS/posix_locks" p conflicts ranges whence modes close_releases wait_granted ofd
tap_from "$T_PROGS/posix_names" p create_mode create_excl mkdir_basic rmdir_errors unlink_errors name_length \
	symlink_basic link_basic rename_file rename_dir rename_errors
