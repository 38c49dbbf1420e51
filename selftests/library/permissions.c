// SPDX-License-Identifier: MIT
/*
 * permissions.c - `permissions SERVER MOUNT`: runs every action as every user on two copies of
 * each fixture, one through the kernel and one through the library, and compares the errors and
 * the attributes that result.
 *
 * A fixture is a directory with the entries "object" and "sub", a directory that all may write.
 */
#include "check.h"

#include <endian.h>
#include <linux/fs.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <sys/ioctl.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <sys/xattr.h>

#define ACCESS_ACL "system.posix_acl_access"

enum {
	OWNER = 1000,
	NAMED = 1001,
	STRANGER = 1002,
	GROUP = 2000,
	NAMED_GROUP = 2001,
	NO_GROUP = 2002
};
enum { UMASK = 022 };

static const struct user {
	const char *name;
	uint32_t uid, gid, n_groups, groups[2];
} users[] = {
	{ "root", 0, 0, 0, { 0 } },
	{ "the owner, outside the group", OWNER, NO_GROUP, 1, { NAMED_GROUP } },
	{ "a member of the group", STRANGER, GROUP, 0, { 0 } },
	{ "a member of two supplementary groups", STRANGER, NO_GROUP, 2, { NAMED_GROUP, GROUP } },
	{ "the user that ACLs name", NAMED, NO_GROUP, 0, { 0 } },
};

struct acl {
	struct posix_acl_xattr_header header;
	struct posix_acl_xattr_entry entries[6];
};

/* @acl: octal digits for the named user, the owning group and the named group; 0: no ACL. */
static const struct fixture {
	const char *name;
	uint32_t dir_mode, dir_acl, mode, acl;
} fixtures[] = {
	{ "a file in a private directory", 0750, 0, S_IFREG | 0460, 0 },
	{ "a file that its group may not use", 0733, 0, S_IFREG | 0706, 0 },
	{ "a set-id file in a set-gid directory", 02777, 0, S_IFREG | 06776, 0 },
	{ "a set-gid file without group execute in a sticky directory", 01777, 0, S_IFREG | 02666,
	  0 },
	{ "a directory and a file with ACLs", 0771, 0751, S_IFREG | 0661, 0724 },
	{ "a sticky directory with an ACL", 0777, 0, S_IFDIR | 01575, 0703 },
	{ "a FIFO with an empty ACL mask", 0775, 0, S_IFIFO | 0604, 0666 },
};

enum action {
	MAY_READ,
	MAY_WRITE,
	MAY_EXECUTE,
	MAY_READ_WRITE,
	OPEN_READ,
	OPENDIR,
	GET_USER_XATTR,
	GET_TRUSTED_XATTR,
	CREATE_EXISTING,
	MKDIR_EXISTING,
	FIRST_CHANGE,
	WRITE = FIRST_CHANGE,
	OPEN_TRUNCATE,
	TRUNCATE,
	CHMOD,
	CHOWN,
	CHGRP,
	TOUCH,
	SET_TIMES,
	TOUCH_MTIME,
	SET_USER_XATTR,
	SET_TRUSTED_XATTR,
	SET_SECURITY_XATTR,
	SET_ACL,
	CREATE,
	MKDIR,
	MKNOD,
	LINK,
	UNLINK,
	RMDIR,
	MOVE,
	REPLACE,
	EXCHANGE,
	N_ACTIONS
};

static const int access_modes[] = {
	[MAY_READ] = R_OK, [MAY_WRITE] = W_OK, [MAY_EXECUTE] = X_OK, [MAY_READ_WRITE] = R_OK | W_OK
};
static const char *const xattr_names[] = {
	[GET_USER_XATTR] = "user.a",	     [GET_TRUSTED_XATTR] = "trusted.a",
	[SET_USER_XATTR] = "user.a",	     [SET_TRUSTED_XATTR] = "trusted.a",
	[SET_SECURITY_XATTR] = "security.a",
};

static struct claudefs *fs;
static int mount_fd;

static struct acl make_acl(uint32_t mode, uint32_t digits)
{
	const uint32_t entries[][3] = {
		{ ACL_USER_OBJ, mode >> 6, UINT32_MAX },    { ACL_USER, digits >> 6, NAMED },
		{ ACL_GROUP_OBJ, digits >> 3, UINT32_MAX }, { ACL_GROUP, digits, NAMED_GROUP },
		{ ACL_MASK, mode >> 3, UINT32_MAX },	    { ACL_OTHER, mode, UINT32_MAX },
	};
	struct acl acl = { .header.a_version = htole32(POSIX_ACL_XATTR_VERSION) };

	for (size_t i = 0; i < ARRAY_SIZE(entries); i++)
		acl.entries[i] = (struct posix_acl_xattr_entry){ htole16(entries[i][0]),
								 htole16(entries[i][1] & 7),
								 htole32(entries[i][2]) };
	return acl;
}

static uint64_t make_inode(uint64_t dir, const char *name, uint32_t mode, uint32_t acl_digits)
{
	const struct claudefs_changes changes = { .struct_size = sizeof(changes),
						  .mask = CLAUDEFS_SET_UID | CLAUDEFS_SET_GID |
							  CLAUDEFS_SET_MODE,
						  .uid = OWNER,
						  .gid = GROUP,
						  .mode = mode };
	const struct acl acl = make_acl(mode, acl_digits);
	struct claudefs_attr attr;

	REQUIRE(S_ISDIR(mode) ? claudefs_mkdir(fs, &root, dir, name, 0, &attr) :
				claudefs_mknod(fs, &root, dir, name, mode, 0, 0, &attr),
		0);
	REQUIRE(claudefs_setattr(fs, &root, attr.ino, &changes, &attr), 0);
	if (acl_digits)
		REQUIRE(claudefs_setxattr(fs, &root, attr.ino, ACCESS_ACL, &acl, sizeof(acl), 0),
			0);
	REQUIRE(attr.mode, mode);
	return attr.ino;
}

struct copy {
	char name[16];
	uint64_t dir, sub;
};

static struct copy make_copy(const struct fixture *fixture)
{
	static unsigned serial;
	struct claudefs_attr sub;
	struct copy copy;

	snprintf(copy.name, sizeof(copy.name), "%u", serial++);
	copy.dir = make_inode(ROOT, copy.name, S_IFDIR | fixture->dir_mode, fixture->dir_acl);
	make_inode(copy.dir, "object", fixture->mode, fixture->acl);
	REQUIRE(claudefs_mkdir(fs, &root, copy.dir, "sub", 0777, &sub), 0);
	copy.sub = sub.ino;
	return copy;
}

/* Raw system calls change only this thread. A non-zero effective user has no capabilities. */
static void become(const struct user *user)
{
	REQUIRE(syscall(SYS_setresuid, -1, 0, -1), 0);
	REQUIRE(syscall(SYS_setgroups, user->n_groups, user->groups), 0);
	REQUIRE(syscall(SYS_setresgid, -1, user->gid, -1), 0);
	REQUIRE(syscall(SYS_setresuid, -1, user->uid, -1), 0);
}

static int open_and_close(const char *name, int flags, bool write_byte)
{
	const int fd = open(name, flags, 02775);

	if (fd < 0)
		return fd;
	if (write_byte)
		EXPECT(write(fd, "x", 1), 1);
	return close(fd);
}

static int set_times(long atime_nsec, long mtime_nsec)
{
	const struct timespec times[] = { { .tv_nsec = atime_nsec }, { .tv_nsec = mtime_nsec } };

	return utimensat(AT_FDCWD, "object", times, 0);
}

/* In the fixture's directory. Returns as a system call. */
static int through_kernel(enum action action)
{
	const struct acl acl = make_acl(0750, 0555);

	switch (action) {
	case MAY_READ ... MAY_READ_WRITE:
		return faccessat(AT_FDCWD, "object", access_modes[action], AT_EACCESS);
	case OPEN_READ:
		return open_and_close("object", O_RDONLY, false);
	case OPENDIR:
		return open_and_close("object", O_DIRECTORY, false);
	case GET_USER_XATTR ... GET_TRUSTED_XATTR:
		return (int)getxattr("object", xattr_names[action], NULL, 0);
	case CREATE_EXISTING:
		return open_and_close("object", O_RDWR | O_CREAT, false);
	case MKDIR_EXISTING:
		return mkdir("object", 0777);
	case WRITE:
		return open_and_close("object", O_WRONLY, true);
	case OPEN_TRUNCATE:
		return open_and_close("object", O_RDONLY | O_TRUNC, false);
	case TRUNCATE:
		return truncate("object", 5);
	case CHMOD:
		return chmod("object", 06711);
	case CHOWN:
		return chown("object", NAMED, -1);
	case CHGRP:
		return chown("object", -1, NAMED_GROUP);
	case TOUCH:
		return set_times(UTIME_NOW, UTIME_NOW);
	case SET_TIMES:
		return set_times(0, 0);
	case TOUCH_MTIME:
		return set_times(UTIME_OMIT, UTIME_NOW);
	case SET_USER_XATTR ... SET_SECURITY_XATTR:
		return setxattr("object", xattr_names[action], "x", 1, 0);
	case SET_ACL:
		return setxattr("object", ACCESS_ACL, &acl, sizeof(acl), 0);
	case CREATE:
		return open_and_close("new", O_WRONLY | O_CREAT, false);
	case MKDIR:
		return mkdir("new", 07777);
	case MKNOD:
		return mknod("new", S_IFCHR | 0666, makedev(1, 3));
	case LINK:
		return link("object", "new");
	case UNLINK:
		return unlink("object");
	case RMDIR:
		return rmdir("object");
	case MOVE:
		return rename("object", "sub/new");
	case REPLACE:
		return rename("sub", "object");
	default:
		return renameat2(AT_FDCWD, "sub", AT_FDCWD, "object", RENAME_EXCHANGE);
	}
}

static int library_open(const struct claudefs_caller *caller, uint64_t ino, int flags)
{
	struct claudefs_file *file;
	const int rc = claudefs_open(fs, caller, ino, flags, &file);

	if (!rc && flags == O_WRONLY)
		EXPECT(claudefs_write(file, caller, "x", 1, 0), 1);
	return rc ? rc : claudefs_close(file);
}

static int library_create(const struct claudefs_caller *caller, uint64_t dir, const char *name,
			  int flags)
{
	struct claudefs_file *file;
	const int rc = claudefs_create(fs, caller, dir, name, flags, 02775, &file, NULL);

	return rc ? rc : claudefs_close(file);
}

static int library_opendir(const struct claudefs_caller *caller, uint64_t ino)
{
	struct claudefs_dir *dir;
	const int rc = claudefs_opendir(fs, caller, ino, &dir);

	return rc ? rc : claudefs_closedir(dir);
}

static int library_setattr(const struct claudefs_caller *caller, uint64_t ino, enum action action)
{
	static const uint32_t masks[] = {
		[TRUNCATE] = CLAUDEFS_SET_SIZE,
		[CHMOD] = CLAUDEFS_SET_MODE,
		[CHOWN] = CLAUDEFS_SET_UID,
		[CHGRP] = CLAUDEFS_SET_GID,
		[TOUCH] = CLAUDEFS_SET_ATIME_NOW | CLAUDEFS_SET_MTIME_NOW,
		[SET_TIMES] = CLAUDEFS_SET_ATIME | CLAUDEFS_SET_MTIME,
		[TOUCH_MTIME] = CLAUDEFS_SET_MTIME_NOW,
	};
	const struct claudefs_changes changes = { .struct_size = sizeof(changes),
						  .mask = masks[action],
						  .mode = 06711,
						  .uid = NAMED,
						  .gid = NAMED_GROUP,
						  .size = 5 };

	return claudefs_setattr(fs, caller, ino, &changes, NULL);
}

static int through_library(enum action action, const struct user *user, const struct copy *copy)
{
	const struct claudefs_caller as = { .struct_size = sizeof(as),
					    .uid = user->uid,
					    .gid = user->gid,
					    .umask = UMASK,
					    .n_groups = user->n_groups,
					    .groups = user->groups };
	const struct acl acl = make_acl(0750, 0555);
	const uint64_t dir = copy->dir;
	struct claudefs_attr object;
	const int rc = claudefs_lookup(fs, &as, dir, "object", &object);

	switch (action) {
	case CREATE_EXISTING:
		return library_create(&as, dir, "object", O_RDWR);
	case MKDIR_EXISTING:
		return claudefs_mkdir(fs, &as, dir, "object", 0777, NULL);
	case CREATE:
		return library_create(&as, dir, "new", O_WRONLY);
	case MKDIR:
		return claudefs_mkdir(fs, &as, dir, "new", 07777, NULL);
	case MKNOD:
		return claudefs_mknod(fs, &as, dir, "new", S_IFCHR | 0666, 1, 3, NULL);
	case UNLINK:
		return claudefs_unlink(fs, &as, dir, "object");
	case RMDIR:
		return claudefs_rmdir(fs, &as, dir, "object");
	case MOVE:
		return claudefs_rename(fs, &as, dir, "object", copy->sub, "new", 0);
	case REPLACE:
		return claudefs_rename(fs, &as, dir, "sub", dir, "object", 0);
	case EXCHANGE:
		return claudefs_rename(fs, &as, dir, "sub", dir, "object",
				       CLAUDEFS_RENAME_EXCHANGE);
	default:
		break;
	}
	if (rc)
		return rc;
	switch (action) {
	case MAY_READ ... MAY_READ_WRITE:
		return claudefs_access(fs, &as, object.ino, access_modes[action]);
	case OPEN_READ:
		return library_open(&as, object.ino, O_RDONLY);
	case OPENDIR:
		return library_opendir(&as, object.ino);
	case GET_USER_XATTR ... GET_TRUSTED_XATTR:
		return claudefs_getxattr(fs, &as, object.ino, xattr_names[action], NULL, 0);
	case WRITE:
		return library_open(&as, object.ino, O_WRONLY);
	case OPEN_TRUNCATE:
		return library_open(&as, object.ino, O_RDONLY | O_TRUNC);
	case TRUNCATE ... TOUCH_MTIME:
		return library_setattr(&as, object.ino, action);
	case SET_USER_XATTR ... SET_SECURITY_XATTR:
		return claudefs_setxattr(fs, &as, object.ino, xattr_names[action], "x", 1, 0);
	case SET_ACL:
		return claudefs_setxattr(fs, &as, object.ino, ACCESS_ACL, &acl, sizeof(acl), 0);
	default:
		return claudefs_link(fs, &as, object.ino, dir, "new", NULL);
	}
}

static bool have_same_attributes(const struct copy *kernel, const struct copy *library)
{
	static const char *const paths[] = { "object", "new", "sub/new" };
	bool same = true;

	for (size_t i = 0; i < ARRAY_SIZE(paths); i++) {
		struct claudefs_attr wanted = { 0 }, got = { 0 };

		same &= EXPECT(claudefs_walk(fs, &root, library->dir, paths[i], 0, &got),
			       claudefs_walk(fs, &root, kernel->dir, paths[i], 0, &wanted));
		same &= EXPECT(got.mode, wanted.mode) && EXPECT(got.uid, wanted.uid) &&
			EXPECT(got.gid, wanted.gid) && EXPECT(got.nlink, wanted.nlink) &&
			(!S_ISREG(got.mode) || EXPECT(got.size, wanted.size));
	}
	return same;
}

/* The library opens only regular files, and always protects hard links. */
static bool is_comparable(const struct fixture *fixture, enum action action)
{
	char protected_hardlinks = '0';
	int fd;

	if (action == OPEN_READ || action == CREATE_EXISTING || action == WRITE ||
	    action == OPEN_TRUNCATE)
		return S_ISREG(fixture->mode);
	if (action != LINK)
		return true;
	fd = open("/proc/sys/fs/protected_hardlinks", O_RDONLY);
	REQUIRE(read(fd, &protected_hardlinks, 1), 1);
	close(fd);
	return protected_hardlinks == '1';
}

static int run_in_kernel(enum action action, const struct user *user, const struct copy *copy)
{
	int rc;

	REQUIRE(fchdir(mount_fd) || chdir(copy->name), 0);
	become(user);
	rc = through_kernel(action) < 0 ? -errno : 0;
	become(&users[0]);
	return rc;
}

static void compare(const struct fixture *fixture)
{
	struct copy kernel = make_copy(fixture), library = make_copy(fixture);
	unsigned n_granted = 0, n_refused = 0;

	for (const struct user *user = users; user < users + ARRAY_SIZE(users); user++) {
		for (enum action action = 0; action < N_ACTIONS; action++) {
			int wanted, got;

			if (!is_comparable(fixture, action))
				continue;
			wanted = run_in_kernel(action, user, &kernel);
			got = through_library(action, user, &library);
			if (!EXPECT(got, wanted) || !have_same_attributes(&kernel, &library))
				printf("# action %d by %s\n", action, user->name);
			n_granted += !wanted;
			n_refused += wanted == -EACCES || wanted == -EPERM;
			if (action >= FIRST_CHANGE && (!wanted || !got)) {
				kernel = make_copy(fixture);
				library = make_copy(fixture);
			}
		}
	}
	printf("# %u granted, %u refused\n", n_granted, n_refused);
	EXPECT(n_granted && n_refused, true);
	end_test(fixture->name);
}

static void test_acl_change(void)
{
	const struct claudefs_caller named = { .struct_size = sizeof(named),
					       .uid = NAMED,
					       .gid = NO_GROUP };
	const uint64_t ino = make_inode(ROOT, "changing", S_IFREG | 0660, 0600);
	const struct acl revoked = make_acl(0660, 0060);

	EXPECT(claudefs_access(fs, &named, ino, R_OK), 0);
	REQUIRE(fchdir(mount_fd) || setxattr("changing", ACCESS_ACL, &revoked, sizeof(revoked), 0),
		0);
	EXPECT(claudefs_access(fs, &named, ino, R_OK), -EACCES);
	end_test("an ACL that changes on the mount takes effect at once");
}

static void set_immutable(const char *path, bool immutable)
{
	const int flags = immutable ? FS_IMMUTABLE_FL : 0;
	const int fd = openat(mount_fd, path, O_RDONLY);

	REQUIRE(ioctl(fd, FS_IOC_SETFLAGS, &flags), 0);
	close(fd);
}

/* The kernel does not know the flag of a FUSE inode, so a mount is no reference here. */
static void test_immutable(void)
{
	static const enum action refused[] = {
		MAY_WRITE,	WRITE,	 OPEN_TRUNCATE, TRUNCATE, CHMOD, CHOWN,	   TOUCH,
		SET_USER_XATTR, SET_ACL, LINK,		UNLINK,	  MOVE,	 EXCHANGE,
	};
	const struct copy copy = make_copy(&fixtures[0]);
	struct claudefs_file *file;
	struct claudefs_attr attr;
	char path[32];

	snprintf(path, sizeof(path), "%s/object", copy.name);
	REQUIRE(claudefs_create(fs, &root, copy.dir, "object", O_WRONLY, 0, &file, NULL), 0);
	EXPECT(claudefs_write(file, &root, "a", 1, 0), 1);
	set_immutable(path, true);
	REQUIRE(claudefs_walk(fs, &root, ROOT, path, 0, &attr), 0);
	EXPECT(attr.flags == CLAUDEFS_ATTR_IMMUTABLE && attr.size == 1, true);
	EXPECT(claudefs_write(file, &root, "b", 1, 0), -EPERM);
	EXPECT(claudefs_close(file), 0);
	for (size_t i = 0; i < ARRAY_SIZE(refused); i++)
		EXPECT(through_library(refused[i], &users[0], &copy), -EPERM);
	EXPECT(through_library(OPEN_READ, &users[0], &copy), 0);
	set_immutable(path, false);
	EXPECT(through_library(WRITE, &users[0], &copy), 0);
	end_test("not even root can change an immutable file");
}

int main(int argc, char **argv)
{
	REQUIRE(argc, 3);
	base_config.servers = argv[1];
	fs = connect_with(&base_config);
	mount_fd = open(argv[2], O_DIRECTORY);
	umask(UMASK);
	for (size_t i = 0; i < ARRAY_SIZE(fixtures); i++)
		compare(&fixtures[i]);
	test_acl_change();
	test_immutable();
	EXPECT(claudefs_disconnect(fs, NULL, 0), 0);
	return end_program();
}
