// SPDX-License-Identifier: MIT
/*
 * engine.c - an external I/O engine for fio, on a queue of libclaudefs. Each job has a connection of its
 * own. File names are paths in the file system. See docs/reference/library.md.
 */
#include <claudefs/claudefs.h>

#include <fio.h>
#include <optgroup.h>

#include <libgen.h>

struct options {
	void *pad; /* fio takes offset 0 for "no option" */
	char *servers, *tls;
	unsigned local_reads;
};

struct job {
	struct claudefs *fs;
	struct claudefs_caller caller;
	struct claudefs_queue *queue;
	struct claudefs_io *ios; /* by the index of their io_u */
	struct claudefs_io **queued, **reaped;
	unsigned n_queued;
};

static struct fio_option options[] = {
	{ .name = "servers",
	  .lname = "ClaudeFS servers",
	  .type = FIO_OPT_STR_STORE,
	  .off1 = offsetof(struct options, servers),
	  .def = "127.0.0.1",
	  .help = "HOST[:PORT], separated by commas",
	  .category = FIO_OPT_C_ENGINE,
	  .group = FIO_OPT_G_INVALID },
	{ .name = "tls",
	  .lname = "ClaudeFS credentials",
	  .type = FIO_OPT_STR_STORE,
	  .off1 = offsetof(struct options, tls),
	  .help = "directory with a client's credentials",
	  .category = FIO_OPT_C_ENGINE,
	  .group = FIO_OPT_G_INVALID },
	{ .name = "local_reads",
	  .lname = "ClaudeFS local reads",
	  .type = FIO_OPT_BOOL,
	  .off1 = offsetof(struct options, local_reads),
	  .def = "1",
	  .help = "read targets on this machine directly",
	  .category = FIO_OPT_C_ENGINE,
	  .group = FIO_OPT_G_INVALID },
	{ 0 },
};

static int failed(struct thread_data *td, int rc, const char *what)
{
	if (rc < 0)
		td_verror(td, -rc, what);
	return rc < 0;
}

static struct claudefs *connect_for(const struct thread_data *td)
{
	const struct options *o = td->eo;
	const struct claudefs_config config = { .struct_size = sizeof(config),
						.servers = o->servers,
						.tls_dir = o->tls,
						.net_flags = o->local_reads ?
								     0 :
								     CLAUDEFS_NET_NO_LOCAL_READS };
	struct claudefs *fs = NULL;
	char why[512];

	if (claudefs_connect(&config, why, sizeof(why), &fs))
		log_err("claudefs: %s\n", why);
	return fs;
}

/* If the host's IDs are unknown, the caller is invalid and all its calls fail. */
static struct claudefs_caller this_process(void)
{
	struct claudefs_identity who = { .uid = UINT32_MAX };

	if (claudefs_get_identity(&who))
		log_err("claudefs: cannot determine the host's user ID in this user namespace\n");
	return (struct claudefs_caller){ .struct_size = sizeof(struct claudefs_caller),
					 .uid = who.uid,
					 .gid = who.gid };
}

/* Runs before fio forks, so its connection cannot be kept. */
static int setup(struct thread_data *td)
{
	const struct claudefs_caller caller = this_process();
	struct claudefs_attr attr;
	struct claudefs *fs;
	struct fio_file *f;
	unsigned i;
	int rc;

	if (td->o.iodepth > CLAUDEFS_QUEUE_DEPTH_MAX || td->o.create_only) {
		log_err("claudefs: iodepth must be at most %u, and create_only is not supported\n",
			CLAUDEFS_QUEUE_DEPTH_MAX);
		return failed(td, -EINVAL, "options");
	}
	fs = connect_for(td);
	rc = fs ? 0 : -ENOTCONN;
	for_each_file(td, f, i)
	{
		if (!rc)
			rc = claudefs_walk(fs, &caller, CLAUDEFS_ROOT_INO, f->file_name, 0, &attr);
		f->real_file_size = rc ? 0 : attr.size;
		fio_file_set_size_known(f);
		if (rc == -ENOENT && td_write(td))
			rc = 0;
		if (td_write(td))
			f->real_file_size = max((uint64_t)f->real_file_size,
						(uint64_t)(td->o.size / td->o.nr_files));
	}
	claudefs_disconnect(fs, NULL, 0);
	return failed(td, rc, "looking up the files");
}

static void cleanup(struct thread_data *td)
{
	struct job *job = td->io_ops_data;
	char why[512];

	if (!job)
		return;
	claudefs_queue_destroy(job->queue);
	if (failed(td, claudefs_disconnect(job->fs, why, sizeof(why)), "disconnect"))
		log_err("claudefs: %s\n", why);
	free(job->ios);
	free(job->queued);
	free(job->reaped);
	free(job);
	td->io_ops_data = NULL;
}

static int init(struct thread_data *td)
{
	struct job *job = calloc(1, sizeof(*job));

	if (!job)
		return failed(td, -ENOMEM, "init");
	td->io_ops_data = job;
	job->caller = this_process();
	job->ios = calloc(td->o.iodepth, sizeof(*job->ios));
	job->queued = calloc(td->o.iodepth, sizeof(struct claudefs_io *));
	job->reaped = calloc(td->o.iodepth, sizeof(struct claudefs_io *));
	if (!job->ios || !job->queued || !job->reaped)
		return failed(td, -ENOMEM, "init");
	job->fs = connect_for(td);
	return failed(td,
		      job->fs ? claudefs_queue_create(job->fs, &job->caller, td->o.iodepth,
						      &job->queue) :
				-ENOTCONN,
		      "connect");
}

/* Finds the directory of @path. @ret_name: PATH_MAX bytes for its last component. */
static int split_path(const struct job *job, const char *path, uint64_t *ret_dir, char *ret_name)
{
	char copy[PATH_MAX];
	struct claudefs_attr attr = { 0 };
	int rc;

	snprintf(copy, sizeof(copy), "%s", path);
	snprintf(ret_name, PATH_MAX, "%s", basename(copy));
	rc = claudefs_walk(job->fs, &job->caller, CLAUDEFS_ROOT_INO, dirname(copy), 0, &attr);
	*ret_dir = attr.ino;
	return rc;
}

static int create_file(const struct job *job, const char *path, struct claudefs_file **ret_file)
{
	char name[PATH_MAX];
	uint64_t dir;
	const int rc = split_path(job, path, &dir, name);

	return rc ? rc :
		    claudefs_create(job->fs, &job->caller, dir, name, O_RDWR, 0644, ret_file, NULL);
}

/* Without this, fio would remove the host's file of that name. Returns 0 or an errno. */
static int unlink_file(struct thread_data *td, struct fio_file *f)
{
	const struct job *job = td->io_ops_data;
	char name[PATH_MAX];
	uint64_t dir;
	int rc = job && job->fs ? split_path(job, f->file_name, &dir, name) : -ENOTCONN;

	if (!rc)
		rc = claudefs_unlink(job->fs, &job->caller, dir, name);
	return rc == -ENOENT ? 0 : -rc;
}

static int open_file(struct thread_data *td, struct fio_file *f)
{
	const struct job *job = td->io_ops_data;
	struct claudefs_file *file = NULL;
	struct claudefs_attr attr;
	int rc = claudefs_walk(job->fs, &job->caller, CLAUDEFS_ROOT_INO, f->file_name, 0, &attr);

	if (!rc)
		rc = claudefs_open(job->fs, &job->caller, attr.ino,
				   td_write(td) ? O_RDWR : O_RDONLY, &file);
	else if (rc == -ENOENT && td_write(td))
		rc = create_file(job, f->file_name, &file);
	FILE_SET_ENG_DATA(f, file);
	return failed(td, rc, "open");
}

static int close_file(struct thread_data *td, struct fio_file *f)
{
	const int rc = claudefs_close(FILE_ENG_DATA(f));

	FILE_SET_ENG_DATA(f, NULL);
	return failed(td, rc, "close");
}

static enum fio_q_status queue(struct thread_data *td, struct io_u *u)
{
	struct job *job = td->io_ops_data;
	struct claudefs_io *io = &job->ios[u->index];

	fio_ro_check(td, u);
	if (u->ddir != DDIR_READ && u->ddir != DDIR_WRITE) {
		/* A queue keeps no order, so the earlier writes have to complete first. */
		if (td->io_u_queued || td->io_u_in_flight)
			return FIO_Q_BUSY;
		u->error = ddir_sync(u->ddir) ?
				   -claudefs_fsync(FILE_ENG_DATA(u->file), &job->caller) :
				   EOPNOTSUPP;
		return FIO_Q_COMPLETED;
	}
	*io = (struct claudefs_io){ .opcode = u->ddir == DDIR_READ ? CLAUDEFS_IO_READ :
								     CLAUDEFS_IO_WRITE,
				    .file = FILE_ENG_DATA(u->file),
				    .buf = u->xfer_buf,
				    .size = u->xfer_buflen,
				    .offset = (int64_t)u->offset,
				    .user = u };
	job->queued[job->n_queued++] = io;
	return FIO_Q_QUEUED;
}

/* The queue is as deep as the job, so it takes all. */
static int commit(struct thread_data *td)
{
	struct job *job = td->io_ops_data;
	const int rc = claudefs_queue_submit(job->queue, job->queued, job->n_queued);

	if (rc > 0)
		io_u_mark_submit(td, (unsigned)rc);
	job->n_queued = 0;
	return rc < 0 ? rc : 0;
}

static int getevents(struct thread_data *td, unsigned min, unsigned max,
		     const struct timespec *timeout)
{
	const struct job *job = td->io_ops_data;

	return claudefs_queue_reap(
		job->queue, job->reaped, min, max,
		timeout ? (int)(timeout->tv_sec * 1000 + timeout->tv_nsec / 1000000) : -1);
}

static struct io_u *event(struct thread_data *td, int index)
{
	const struct claudefs_io *io = ((struct job *)td->io_ops_data)->reaped[index];
	struct io_u *u = io->user;

	u->error = io->result < 0 ? (int)-io->result : 0;
	u->resid = io->result < 0 ? 0 : u->xfer_buflen - (uint64_t)io->result;
	return u;
}

/* Queued reads take nothing from the cache. */
static int invalidate(struct thread_data *td, struct fio_file *f)
{
	(void)td, (void)f;
	return 0;
}

struct ioengine_ops ioengine = {
	.name = "claudefs",
	.version = FIO_IOOPS_VERSION,
	.flags = FIO_DISKLESSIO | FIO_NODISKUTIL | FIO_NOEXTEND | FIO_RAWIO | FIO_MEMALIGN,
	.setup = setup,
	.init = init,
	.cleanup = cleanup,
	.open_file = open_file,
	.close_file = close_file,
	.unlink_file = unlink_file,
	.invalidate = invalidate,
	.queue = queue,
	.commit = commit,
	.getevents = getevents,
	.event = event,
	.options = options,
	.option_struct_size = sizeof(struct options),
};
