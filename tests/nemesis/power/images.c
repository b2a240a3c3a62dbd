/* Runs sequences of file operations on real file systems. See images.h. */
#include "tests/nemesis/power/images.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/btrfs.h>
#include <linux/loop.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/file.h"
#include "tests/nemesis/power/steps.h"

constexpr off_t IMAGE_BYTES = 520 << 20; /* below 512 MB, mkfs.ext4 would choose small blocks */
constexpr size_t BLOCK_BYTES = 4096;
/* If the steps are this much slower than their waits, a timer of the file system may have fired between them. */
constexpr uint64_t DELAY_MAX_NS = 1500 * NS_PER_MS;

struct path {
    char text[128];
};

static struct path path_in(const char *folder, const char *name) {
    struct path p;
    if (snprintf(p.text, sizeof p.text, "%s/%s", folder, name) >= (int)sizeof p.text) abort();
    return p;
}

struct mounted {
    struct path top;
    int loop_number;
    uint64_t waited_ns;
};

/* Copies the blocks that are not all zeros. */
static void copy_image(const char *folder, const char *from, const char *to) {
    static const char zeros[BLOCK_BYTES];
    char block[BLOCK_BYTES];
    unlink(path_in(folder, to).text); /* a loop device may still have the old file */
    int in = open(path_in(folder, from).text, O_RDONLY | O_CLOEXEC);
    int out = open(path_in(folder, to).text, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    if (in < 0 || out < 0 || ftruncate(out, IMAGE_BYTES)) abort();
    for (off_t at = 0; (at = lseek(in, at, SEEK_DATA)) >= 0; at += (off_t)sizeof block) {
        if (pread(in, block, sizeof block, at) != sizeof block) abort();
        if (memcmp(block, zeros, sizeof block) != 0 && pwrite(out, block, sizeof block, at) != sizeof block) abort();
    }
    close(in);
    close(out);
}

/* Returns a descriptor of a loop device that has the file, and frees itself after its last use. Or else -1. */
static int attach_loop(int file, int *number, struct path *device) {
    int control = open("/dev/loop-control", O_RDWR | O_CLOEXEC), loop = -1;
    while (loop < 0 && (*number = ioctl(control, LOOP_CTL_GET_FREE)) >= 0) {
        snprintf(device->text, sizeof device->text, "/dev/loop%d", *number);
        if ((loop = open(device->text, O_RDWR | O_CLOEXEC)) < 0) break;
        if (ioctl(loop, LOOP_CONFIGURE, &(struct loop_config){(unsigned)file, .info.lo_flags = LO_FLAGS_AUTOCLEAR}) ==
            0)
            break;
        bool was_taken = errno == EBUSY; /* by another process, meanwhile */
        close(loop);
        loop = -1;
        if (!was_taken) break;
    }
    if (control >= 0) close(control);
    return loop;
}

static int mount_image(const char *folder, const char *name, const char *type, struct mounted *m, struct error *e) {
    *m = (struct mounted){path_in(folder, "top")};
    mkdir(m->top.text, 0755);
    struct path device;
    int file = open(path_in(folder, name).text, O_RDWR | O_CLOEXEC), loop = attach_loop(file, &m->loop_number, &device);
    int failed = loop < 0 ? error_set(e, "there is no loop device")
                 : mount(device.text, m->top.text, type, 0, nullptr)
                     ? error_set(e, "cannot mount %s: %s", type, strerror(errno))
                     : 0;
    if (loop >= 0) close(loop);
    close(file);
    return failed;
}

static void unmount_image(const struct mounted *m) {
    if (umount(m->top.text)) abort();
}

static void wait_really(void *mounted, unsigned seconds) {
    ((struct mounted *)mounted)->waited_ns += seconds * NS_PER_S;
    sleep(seconds);
}

static void sync_image(void *mounted) {
    int top = open(((struct mounted *)mounted)->top.text, O_RDONLY | O_CLOEXEC);
    if (syncfs(top)) abort();
    close(top);
}

/* btrfs has a call for a commit. The others commit when a new file is synced. */
static void commit_journal(void *mounted) {
    const char *top = ((struct mounted *)mounted)->top.text;
    int fd = open(top, O_WRONLY | O_TMPFILE | O_CLOEXEC, 0600);
    __u64 transaction = 0;
    if (ioctl(fd, BTRFS_IOC_START_SYNC, &transaction) == 0 ? ioctl(fd, BTRFS_IOC_WAIT_SYNC, &transaction) : fsync(fd))
        abort();
    close(fd);
}

/* Returns the number of writes that the device has completed, or -1 while a request is under way. See the kernel's
 * Documentation/block/stat.rst. */
static long completed_writes(const struct mounted *m) {
    char *path = xformat("/sys/block/loop%d/stat", m->loop_number), *text = file_read_text(path);
    long writes, running;
    if (!text || sscanf(text, "%*s %*s %*s %*s %ld %*s %*s %*s %ld", &writes, &running) != 2) abort();
    free(path);
    free(text);
    return running ? -1 : writes;
}

/* The copy counts only if the image did not change meanwhile. */
static void cut_power(const char *folder, const struct mounted *m) {
    for (;; usleep(1000)) {
        long before = completed_writes(m);
        if (before < 0) continue;
        copy_image(folder, "running", "crashed");
        if (completed_writes(m) == before) return;
    }
}

static struct stage stage_of(struct mounted *m, const char *folder) {
    return (struct stage){folder, true, wait_really, sync_image, commit_journal, m};
}

int image_format(const char *folder, const char *type, struct error *e) {
    /* Otherwise, a kernel thread would initialize the inode tables of ext4 while the steps run. */
    const char *options = strcmp(type, "ext4") == 0 ? "-E lazy_itable_init=0,lazy_journal_init=0" : "";
    char *command = xformat("cd %s && truncate -s %ld running && mkfs.%s -q %s running >log 2>&1", folder,
                            (long)IMAGE_BYTES, type, options);
    int failed = system(command);
    free(command);
    if (failed) return error_set(e, "mkfs.%s fails, or is not installed", type);

    struct mounted m;
    if (mount_image(folder, "running", type, &m, e)) return -1;
    struct path files = path_in(m.top.text, "files");
    mkdir(files.text, 0755);
    const struct stage stage = stage_of(&m, files.text);
    steps_prepare(&stage);
    unmount_image(&m);
    copy_image(folder, "running", "formatted");
    return 0;
}

char *image_try(const char *folder, const char *type, const char *steps, struct error *e) {
    struct mounted m;
    struct path files = path_in(folder, "top/files");
    for (bool was_slow = true; was_slow;) {
        copy_image(folder, "formatted", "running");
        if (mount_image(folder, "running", type, &m, e)) return nullptr;
        /* ext4 assumes that an inode which it has just read belongs to the running transaction, so read them first. */
        free(steps_outcome(files.text));
        sync_image(&m);
        uint64_t start_ns = monotonic_ns();
        const struct stage stage = stage_of(&m, files.text);
        if (!steps_run(&stage, steps)) abort();
        cut_power(folder, &m);
        was_slow = monotonic_ns() - start_ns - m.waited_ns > DELAY_MAX_NS;
        unmount_image(&m);
    }

    if (mount_image(folder, "crashed", type, &m, e)) return nullptr;
    char *outcome = steps_outcome(files.text);
    unmount_image(&m);
    return outcome;
}
