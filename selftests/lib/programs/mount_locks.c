/* SPDX-License-Identifier: MIT */
/*
 * mount_locks.c - locks between the processes of two mounts: what one mount grants by itself while it is alone with a file must be what the other
 * one meets. mount_locks A B [CHECK]... : checks run in A; there() is the same name in B.
 */
#include "filelock.h"

#include <sys/file.h>

static char here[PATH_MAX], other[PATH_MAX];

static const char *there(const char *name)
{
	static char path[3 * PATH_MAX];
	char cwd[4096];

	EXPECT(getcwd(cwd, sizeof(cwd)) && !strncmp(cwd, here, strlen(here)));
	snprintf(path, sizeof(path), "%s%s/%s", other, cwd + strlen(here), name);
	return path;
}

static int make(const char *name)
{
	return (int)OK(open(name, O_CREAT | O_RDWR | O_CLOEXEC, 0644));
}

/* a try from the other mount, by a process of its own */
static bool free_there(const char *name, short type, off_t start, off_t len)
{
	int st = 0;
	pid_t pid = fork();

	if (pid == 0) {
		int fd = open(there(name), O_RDWR);

		if (fd < 0)
			_exit(2);
		if (set_lock(fd, F_SETLK, type, start, len) == 0)
			_exit(0);
		_exit(errno == EAGAIN || errno == EACCES ? 1 : 3);
	}
	waitpid(pid, &st, 0);
	if (!WIFEXITED(st) || WEXITSTATUS(st) > 1)
		die("probing for a lock: status %x", st);
	return WEXITSTATUS(st) == 0;
}

/* processes tell each other where they are, one byte a step */
static int steps[2];
static void tell(char c)
{
	IS(write(steps[1], &c, 1), 1);
}
static void hear(char wanted)
{
	char c = 0;

	IS(read(steps[0], &c, 1), 1);
	IS(c, wanted);
}
static void hear_nothing(unsigned ms)
{
	char c;

	usleep(ms * 1000);
	OK(fcntl(steps[0], F_SETFL, O_NONBLOCK));
	ERR(read(steps[0], &c, 1), EAGAIN);
	OK(fcntl(steps[0], F_SETFL, 0));
}

/* spaces requests so that each order is tried; no result depends on it */
#define SOON_US 200000

CHECK(refused,
      "what one mount has granted alone keeps the other out, F_GETLK tells whose it is, and it is free after the release")
{
	struct flock fl = { .l_type = F_RDLCK, .l_whence = SEEK_SET, .l_start = 0, .l_len = 0 };
	int fd = make("f"), b = (int)OK(open(there("f"), O_RDWR));

	for (int i = 0; i < 100; i++) {
		OK(set_lock(fd, F_SETLK, F_WRLCK, 50, 25));
		OK(set_lock(fd, F_SETLK, F_UNLCK, 50, 25));
	}
	OK(set_lock(fd, F_SETLK, F_WRLCK, 50, 25));
	REAP(CHILD({
		OK(fcntl(b, F_GETLK, &fl));
		IS(fl.l_type, F_WRLCK);
		IS(fl.l_start, 50);
		IS(fl.l_len, 25);
		IS(fl.l_pid, getppid());
	}));
	EXPECT(!free_there("f", F_RDLCK, 74, 1));
	EXPECT(free_there("f", F_WRLCK, 75, 0));
	OK(set_lock(fd, F_SETLK, F_UNLCK, 50, 25));
	EXPECT(free_there("f", F_WRLCK, 0, 0));
}

CHECK(kinds, "so it is with flock and OFD locks, and with shared ones")
{
	int a = make("f"), b = (int)OK(open(there("f"), O_RDWR));

	OK(flock(a, LOCK_EX));
	ERR(flock(b, LOCK_SH | LOCK_NB), EWOULDBLOCK);
	OK(flock(a, LOCK_SH));
	OK(flock(b, LOCK_SH | LOCK_NB));
	OK(flock(a, LOCK_UN));
	OK(flock(b, LOCK_UN));
	a = make("g");
	b = (int)OK(open(there("g"), O_RDWR));
	OK(set_lock(a, F_OFD_SETLK, F_WRLCK, 0, 10));
	ERR2(set_lock(b, F_OFD_SETLK, F_RDLCK, 9, 1), EAGAIN, EACCES);
	OK(set_lock(b, F_OFD_SETLK, F_WRLCK, 10, 10));
	ERR2(set_lock(a, F_OFD_SETLK, F_WRLCK, 19, 1), EAGAIN, EACCES);
	OK(close(a));
	/* the kernel does not wait for a RELEASE: docs/reference/semantics.md */
	while (set_lock(b, F_OFD_SETLK, F_WRLCK, 0, 10))
		usleep(10000);
	OK(set_lock(b, F_OFD_SETLK, F_WRLCK, 0, 10));
}

CHECK(many, "thousands of ranges, more than one request tells, and more than a mount grants alone")
{
	static const int counts[] = { 3000, 5000 };

	for (unsigned k = 0; k < N_OF(counts); k++) {
		const char *name = k ? "g" : "f";
		int fd = make(name), n = counts[k];

		for (int i = 0; i < n; i++)
			OK(set_lock(fd, F_SETLK, i % 3 ? F_WRLCK : F_RDLCK, i * 10, 5));
		for (int i = 0; i < n; i += 499) {
			EXPECT(!free_there(name, F_WRLCK, i * 10 + 4, 1));
			EXPECT(free_there(name, F_RDLCK, i * 10, 5) == (i % 3 == 0));
			EXPECT(free_there(name, F_WRLCK, i * 10 + 5, 5));
		}
		EXPECT(!free_there(name, F_WRLCK, (n - 1) * 10, 1));
		EXPECT(free_there(name, F_WRLCK, n * 10, 0));
		OK(set_lock(fd, F_SETLK, F_UNLCK, 0, 0));
		EXPECT(free_there(name, F_WRLCK, 0, 0));
	}
}

/* a process that waits for the whole file, says g when it has it, and goes on after that */
static pid_t waiter(const char *path)
{
	return CHILD({
		int fd = OK(open(path, O_RDWR));

		OK(set_lock(fd, F_SETLKW, F_WRLCK, 0, 0));
		tell('g');
		OK(set_lock(fd, F_SETLK, F_UNLCK, 0, 0));
	});
}

CHECK(waiters,
      "who waits on either mount gets the lock, also when the other mount comes in between")
{
	int fd = make("f");
	pid_t pids[5];

	OK(pipe(steps));
	OK(set_lock(fd, F_SETLK, F_WRLCK, 0, 1));
	pids[0] = waiter("f");
	pids[1] = waiter("f");
	await_blocked(pids[0]);
	await_blocked(pids[1]);
	EXPECT(!free_there("f", F_WRLCK, 0, 1)); /* they wait at the server from now on */
	pids[2] = waiter("f");
	pids[3] = waiter(there("f"));
	pids[4] = waiter(there("f"));
	hear_nothing(300);
	OK(set_lock(fd, F_SETLK, F_UNLCK, 0, 1));
	for (int i = 0; i < 5; i++)
		hear('g');
	for (int i = 0; i < 5; i++)
		REAP(pids[i]);
	EXPECT(free_there("f", F_WRLCK, 0, 0));
}

static void on_alarm(int sig)
{
	(void)sig;
}

CHECK(signals,
      "a signal ends a wait that began on this mount alone, before and after the other one came; so does SIGKILL")
{
	int fd = make("f");

	OK(pipe(steps));
	OK(set_lock(fd, F_SETLK, F_WRLCK, 0, 1));
	for (int comes = 0; comes < 2; comes++) {
		struct sigaction sa = { .sa_handler = on_alarm };
		pid_t pids[2];

		pids[0] = CHILD({
			int f2 = OK(open("f", O_RDWR));

			OK(sigaction(SIGALRM, &sa, NULL));
			tell('w');
			ERR(set_lock(f2, F_SETLKW, F_WRLCK, 0, 0), EINTR);
			OK(set_lock(f2, F_SETLK, F_WRLCK, 5, 5));
		});
		pids[1] = waiter("f");
		hear('w');
		await_blocked(pids[0]);
		await_blocked(pids[1]);
		if (comes)
			EXPECT(!free_there("f", F_WRLCK, 0, 1));
		OK(kill(pids[0], SIGALRM));
		REAP(pids[0]);
		OK(kill(pids[1], SIGKILL));
		waitpid(pids[1], NULL, 0);
	}
	OK(set_lock(fd, F_SETLK, F_UNLCK, 0, 1));
	EXPECT(free_there("f", F_WRLCK, 0, 0));
}

CHECK(killed,
      "a process that is killed leaves no lock, whether the other mount waits for it or comes later")
{
	make("f");
	OK(pipe(steps));
	for (int waits = 0; waits < 2; waits++) {
		pid_t next = 0, pid = CHILD({
					int fd = OK(open("f", O_RDWR));

					OK(set_lock(fd, F_SETLK, F_WRLCK, 0, 100));
					tell('h');
					pause();
				});

		hear('h');
		if (waits) {
			next = waiter(there("f"));
			hear_nothing(300);
		}
		OK(kill(pid, SIGKILL));
		waitpid(pid, NULL, 0);
		if (waits) {
			hear('g');
			REAP(next);
		}
		EXPECT(free_there("f", F_WRLCK, 0, 0));
	}
}

/* has `mine`, then, when it is told to, waits for `wanted`; says d if that is a deadlock, else g */
struct party {
	pid_t pid;
	int go[2];
};
static struct party party(const char *mine, const char *wanted)
{
	struct party p;

	OK(pipe(p.go));
	p.pid = CHILD({
		int a = OK(open(mine, O_RDWR));
		int b = OK(open(wanted, O_RDWR));
		char c;
		int rc;

		OK(set_lock(a, F_SETLK, F_WRLCK, 0, 0));
		tell('h');
		IS(read(p.go[0], &c, 1), 1);
		rc = set_lock(b, F_SETLKW, F_WRLCK, 0, 0);
		if (rc)
			IS(errno, EDEADLK);
		tell(rc ? 'd' : 'g');
	});
	hear('h');
	return p;
}
static void go(const struct party *p)
{
	OK(write(p->go[1], "x", 1));
	usleep(SOON_US);
}

CHECK(deadlock,
      "a circle of waits is found, whichever way it goes through the mounts, and in whatever order it closes")
{
	static const int orders[][3] = { { 0, 1, 2 }, { 0, 2, 1 }, { 1, 0, 2 },
					 { 1, 2, 0 }, { 2, 0, 1 }, { 2, 1, 0 } };
	char names[3][64], z[4096], x[4096];

	OK(pipe(steps));
	for (unsigned i = 0; i < 2 * N_OF(orders); i++) {
		struct party p[3];

		for (int k = 0; k < 3; k++) {
			snprintf(names[k], sizeof(names[k]), "%c%u", 'x' + k, i);
			make(names[k]);
		}
		snprintf(z, sizeof(z), "%s", there(names[2]));
		snprintf(x, sizeof(x), "%s", there(names[0]));
		/* x's and y's owners are here, z's there; or all of them here */
		p[0] = party(names[0], names[1]);
		p[1] = party(names[1], names[2]);
		p[2] = i < N_OF(orders) ? party(z, x) : party(names[2], names[0]);
		for (int k = 0; k < 3; k++)
			go(&p[orders[i % N_OF(orders)][k]]);
		/* one is refused and ends, which sets the others free one after the other */
		hear('d');
		hear('g');
		hear('g');
		for (int k = 0; k < 3; k++) {
			REAP(p[k].pid);
			close(p[k].go[0]);
			close(p[k].go[1]);
		}
	}
}

/* Here at full speed, there in bursts, so that this mount is alone in between, and asks for the lease again */
static void raise_counter(enum filelock kind)
{
	enum { HERE = 3, THERE = 2, BURSTS = 2, EACH = 10 };
	struct {
		int raised, done;
	} *all = mmap(NULL, 4096, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	int fd = make("f"), n = 0;
	pid_t pids[HERE + THERE];

	EXPECT(all != MAP_FAILED);
	OK(pwrite(fd, &n, sizeof(n), 0));
	for (int i = 0; i < HERE + THERE; i++) {
		pids[i] = CHILD({
			int f2 = OK(open(i < HERE ? "f" : there("f"), O_RDWR));

			for (int j = 0;
			     i < HERE ? __atomic_load_n(&all->done, __ATOMIC_SEQ_CST) < THERE :
					j < BURSTS * EACH;
			     j++) {
				if (i >= HERE && j % EACH == 0)
					usleep(1200000);
				raise_locked(f2, kind);
				__atomic_add_fetch(&all->raised, 1, __ATOMIC_SEQ_CST);
			}
			__atomic_add_fetch(&all->done, i >= HERE, __ATOMIC_SEQ_CST);
		});
	}
	for (int i = 0; i < HERE + THERE; i++)
		REAP(pids[i]);
	OK(pread(fd, &n, sizeof(n), 0));
	IS(n, all->raised);
	printf("# %d times\n", n);
}
CHECK(counter_flock,
      "a counter that processes of both mounts raise at full speed under flock ends exact")
{
	raise_counter(BY_FLOCK);
}
CHECK(counter_posix, "so it does under POSIX locks")
{
	raise_counter(BY_POSIX);
}
CHECK(counter_ofd, "and under OFD locks")
{
	raise_counter(BY_OFD);
}

int main(int argc, char **argv)
{
	if (argc < 3 || !realpath(argv[1], here) || !realpath(argv[2], other)) {
		fprintf(stderr, "usage: %s MOUNT OTHER [CHECK]...\n", argv[0]);
		return 2;
	}
	argv[2] = argv[1];
	return run_checks(argc - 1, argv + 1);
}
