/*
 * Asynchronous I/O on files (libaio). io_submit executes each request before it returns, as Linux may; for a sync it
 * waits. The completions are kept in the program's memory, at the address that serves as the id of the context.
 */
#include <errno.h>
#include <linux/aio_abi.h>
#include <sys/eventfd.h>
#include <sys/mman.h>

#include "harness/kernel/files/files.h"

#define CONTEXT_MARK UINT64_C(0x686172726f77)
#define EVENTS_MAX 65536u /* the default of fs.aio-max-nr */
#define EVENTS_MIN 128u   /* Linux fills a page, and programs rely on the extra room */

struct context {     /* followed by a ring of events */
    uint64_t mark;   /* CONTEXT_MARK */
    uint64_t first;  /* the index of the oldest event */
    uint64_t layout; /* zero, so that libaio does not read the events itself */
    uint32_t count, capacity;
};

static uint64_t context_size(const struct context *c) {
    return sizeof *c + c->capacity * sizeof(struct io_event);
}

static uint64_t event_address(const struct thread *t, const struct context *c, uint64_t i) {
    return t->args[0] + sizeof *c + (c->first + i) % c->capacity * sizeof(struct io_event);
}

/* Reads the context that the first argument names. If there is none, answers the call and returns false. */
static bool read_context(struct thread *t, struct context *c) {
    if (memory_read(t, t->args[0], c, sizeof *c) && c->mark == CONTEXT_MARK && c->capacity) return true;
    syscall_return(t, -EINVAL);
    return false;
}

static int64_t create_context(struct thread *t, uint32_t events, uint64_t id_at) {
    uint64_t id;
    if (!memory_read(t, id_at, &id, sizeof id)) return -EFAULT;
    if (id || events == 0) return -EINVAL;
    if (events > EVENTS_MAX) return -EAGAIN;
    struct context c = {.mark = CONTEXT_MARK, .capacity = events > EVENTS_MIN ? events : EVENTS_MIN};
    const uint64_t args[6] = {0, context_size(&c), PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, UINT64_MAX};
    int64_t at = syscall_execute_as(t, CALL_mmap, args);
    if (at < 0) return at;
    return memory_write(t, (uint64_t)at, &c, sizeof c) && memory_write(t, id_at, &at, sizeof at) ? 0 : -EFAULT;
}

void handle_io_setup(struct thread *t) {
    syscall_return(t, create_context(t, (uint32_t)t->args[0], t->args[1]));
}

void handle_io_destroy(struct thread *t) {
    struct context c;
    if (!read_context(t, &c)) return;
    syscall_execute_as(t, CALL_munmap, (const uint64_t[6]){t->args[0], context_size(&c)});
    threads_wake(t->k, t->program->host, WAIT_AIO, t->args[0]);
}

void handle_io_cancel(struct thread *t) {
    syscall_return(t, -EINVAL); /* as Linux answers for a request on a file */
}

/* Reads the request that io_submit has reached, and sets *at to its address. */
static bool read_request(struct thread *t, struct iocb *r, uint64_t *at) {
    return memory_read(t, t->args[2] + t->progress * sizeof *at, at, sizeof *at) && memory_read(t, *at, r, sizeof *r);
}

static void complete_request(struct thread *t, int64_t result) {
    struct context c;
    struct iocb r;
    uint64_t at;
    if (read_context(t, &c) && read_request(t, &r, &at) && c.count < c.capacity) {
        struct io_event event = {.data = r.aio_data, .obj = at, .res = result};
        memory_write(t, event_address(t, &c, c.count++), &event, sizeof event);
        memory_write(t, t->args[0], &c, sizeof c);
        if (r.aio_flags & IOCB_FLAG_RESFD) eventfd_write(descriptor_copy(t, r.aio_resfd), 1);
        host_note_event(t->k, t->program->host);
        threads_wake(t->k, t->program->host, WAIT_AIO, t->args[0]);
    }
    t->progress++;
}

/* Executes a request, and returns its result. If it is a sync, the thread then waits. */
static int64_t execute_request(struct thread *t, const struct iocb *r, int copy) {
    uint64_t args[6] = {r->aio_fildes,           r->aio_buf, r->aio_nbytes,
                        (uint64_t)r->aio_offset, 0,          (uint32_t)r->aio_rw_flags};
    uint16_t op = r->aio_lio_opcode;
    if (op == IOCB_CMD_FSYNC) return file_execute_as(t, copy, CALL_fsync, args);
    if (op == IOCB_CMD_FDSYNC) return file_execute_as(t, copy, CALL_fdatasync, args);
    if (op == IOCB_CMD_PREAD || op == IOCB_CMD_PWRITE) { /* one buffer becomes a vector */
        memory_write(t, SCRATCH_PAGE, &args[1], 2 * sizeof *args);
        args[1] = SCRATCH_PAGE;
        args[2] = 1;
    }
    if (op == IOCB_CMD_PWRITE || op == IOCB_CMD_PWRITEV) return file_execute_as(t, copy, CALL_pwritev2, args);
    return op == IOCB_CMD_PREAD || op == IOCB_CMD_PREADV ? syscall_execute_as(t, CALL_preadv2, args) : -EINVAL;
}

/* Returns 0 if the next request was accepted, or the error for io_submit. */
static int64_t submit_request(struct thread *t) {
    struct context c;
    struct iocb r;
    struct stat st;
    uint64_t at;
    if (!read_context(t, &c)) return -EINVAL;
    if (!read_request(t, &r, &at)) return -EFAULT;
    if (c.count == c.capacity) return -EAGAIN;
    int copy = descriptor_copy(t, r.aio_fildes);
    if (copy < 0 || fstat(copy, &st)) return -EBADF;
    if (r.aio_lio_opcode == IOCB_CMD_POLL || !(S_ISREG(st.st_mode) || S_ISDIR(st.st_mode))) {
        report_finding(t, FINDING_UNSUPPORTED, "io_submit that polls, or is not for a file");
        return -EINVAL;
    }
    int64_t result = r.aio_offset < 0 ? -EINVAL : execute_request(t, &r, copy);
    if (result == -EBADF || result == -EINVAL) return result;
    if (!t->sync.running) complete_request(t, result);
    thread_close_copies(t);
    return 0;
}

void handle_io_submit(struct thread *t) {
    int64_t count = (int64_t)t->args[1], error = count < 0 ? -EINVAL : 0;
    while (!error && !t->sync.running && (int64_t)t->progress < count) error = submit_request(t);
    if (!t->sync.running) syscall_return(t, t->progress ? (int64_t)t->progress : error);
}

void aio_on_synced(struct thread *t, int64_t result) {
    complete_request(t, result);
    handle_io_submit(t);
}

static int64_t take_events(struct thread *t, struct context *c, uint64_t limit) {
    uint32_t taken = 0;
    for (struct io_event event; taken < c->count && taken < limit; taken++)
        if (!memory_read(t, event_address(t, c, taken), &event, sizeof event) ||
            !memory_write(t, t->args[3] + taken * sizeof event, &event, sizeof event))
            return -EFAULT;
    c->first += taken;
    c->count -= taken;
    memory_write(t, t->args[0], c, sizeof *c);
    return taken;
}

void handle_io_getevents(struct thread *t) {
    struct context c;
    int64_t least = (int64_t)t->args[1], most = (int64_t)t->args[2];
    if (!read_context(t, &c) || (!t->wake && !deadline_read_relative(t, t->args[4], 1, &t->deadline))) return;
    t->key = t->args[0];
    if (least < 0 || least > most) {
        syscall_return(t, -EINVAL);
    } else if (c.count >= least || deadline_has_passed(t) || (c.count && signal_interrupts(t))) {
        if (c.count == 0 && !t->wake) pace_note_fruitless(t);
        syscall_return(t, take_events(t, &c, (uint64_t)most));
    } else if (signal_interrupts(t)) {
        syscall_interrupt(t, RESTART_WITHOUT_HANDLER);
    } else {
        thread_wait(t, WAIT_AIO);
    }
}
