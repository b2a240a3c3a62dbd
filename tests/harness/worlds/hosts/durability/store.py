"""store.py ADDRESS MODE: a store of registers for durability.sh. MODE is one of

    a name in WAYS  a write is acknowledged after it was written in this way
    group           one thread syncs for all writers
    racy            the same, but it also acknowledges what was written while the sync ran
    survey          at the first start, writes one file in each way; at later starts, prints what the files hold
    faults          repeats each way, and prints when it is slow or fails
"""
import ctypes
import fcntl
import mmap
import os
import socket
import struct
import sys
import threading
import time

PAGE, RECORD, LOG_BYTES = 4096, 512, 1 << 22
SLOW = 0.019  # seconds; the tests make syncs take 0.02
libc = ctypes.CDLL(None, use_errno=True)


def call(function, *arguments):
    if function(*arguments):
        raise OSError(ctypes.get_errno(), "failed")


class File:
    """A file of a durable length. Each method writes a record at an offset."""

    def __init__(self, name):
        self.name = name
        self.fd = os.open(name, os.O_RDWR | os.O_CREAT)
        os.posix_fallocate(self.fd, 0, LOG_BYTES)
        self.map = mmap.mmap(self.fd, LOG_BYTES)
        self.address = ctypes.addressof(ctypes.c_char.from_buffer(self.map))

    def write_with(self, flags, data, at):
        aligned = mmap.mmap(-1, RECORD)
        aligned.write(data)
        fd = os.open(self.name, os.O_WRONLY | flags)
        try:
            os.pwrite(fd, aligned, at)
        finally:
            os.close(fd)

    def none(self, data, at): os.pwrite(self.fd, data, at)
    def fsync(self, data, at): self.none(data, at), os.fsync(self.fd)
    def fdatasync(self, data, at): self.none(data, at), os.fdatasync(self.fd)
    def sync(self, data, at): self.none(data, at), os.sync()
    def syncfs(self, data, at): self.none(data, at), call(libc.syncfs, self.fd)
    def o_sync(self, data, at): self.write_with(os.O_SYNC, data, at)
    def o_dsync(self, data, at): self.write_with(os.O_DSYNC, data, at)
    def direct_dsync(self, data, at): self.write_with(os.O_DIRECT | os.O_DSYNC, data, at)
    def direct(self, data, at): self.write_with(os.O_DIRECT, data, at)
    def rwf_sync(self, data, at): os.pwritev(self.fd, [data], at, os.RWF_SYNC)
    def rwf_dsync(self, data, at): os.pwritev(self.fd, [data], at, os.RWF_DSYNC)
    def mapped(self, data, at): self.map[at:at + len(data)] = data
    def mapped_sync(self, data, at): self.mapped(data, at), os.sync()
    def msync(self, data, at): self.mapped(data, at), self.sync_page(at, 4)  # MS_SYNC
    def msync_async(self, data, at): self.mapped(data, at), self.sync_page(at, 1)
    def msync_other_page(self, data, at): self.mapped(data, at), self.sync_page(at + PAGE, 4)
    def o_dsync_other_page(self, data, at): self.none(data, at), self.o_dsync(data, at + PAGE)

    def sync_file_range(self, data, at):
        self.none(data, at)
        call(libc.sync_file_range, self.fd, ctypes.c_long(0), ctypes.c_long(0), 7)

    def sendfile(self, data, at):
        source, fd = os.memfd_create("record"), os.open(self.name, os.O_WRONLY | os.O_DSYNC)
        os.write(source, data)
        try:
            os.lseek(fd, at, os.SEEK_SET)
            os.sendfile(fd, source, 0, len(data))
        finally:
            os.close(source)
            os.close(fd)

    def aio_fdsync(self, data, at):
        self.none(data, at)
        context, event = ctypes.c_ulong(), (ctypes.c_long * 4)()
        request = ctypes.create_string_buffer(struct.pack("16xH2xI40x", 3, self.fd))
        call(libc.syscall, 206, 1, ctypes.byref(context))  # io_setup
        libc.syscall(209, context, ctypes.c_long(1), ctypes.byref(ctypes.pointer(request)))  # io_submit
        libc.syscall(208, context, ctypes.c_long(1), ctypes.c_long(1), event, None)  # io_getevents
        call(libc.syscall, 207, context)  # io_destroy
        if event[2]:
            raise OSError(-event[2], "failed")

    def sync_page(self, at, flags):
        call(libc.msync, ctypes.c_void_p(self.address + at // PAGE * PAGE), PAGE, flags)


# Those that sync the whole disk come first, or they would save the files of the others.
SYNCS = "sync syncfs mapped_sync fsync fdatasync o_sync o_dsync direct_dsync rwf_sync rwf_dsync msync sendfile".split()
SYNCS += ["aio_fdsync"] if os.uname().machine == "x86_64" else []
WAYS = SYNCS + "none mapped msync_async sync_file_range msync_other_page o_dsync_other_page direct".split()


def say(text):
    os.write(1, text.encode() + b"\n")


def attempt(file, way):
    """Returns how a write went."""
    start, outcome = time.monotonic(), "succeeds"
    try:
        getattr(file, way)(b"x", 0)
    except OSError:
        outcome = "fails"
    return f"{way} {outcome} {'slowly' if time.monotonic() - start >= SLOW else 'quickly'}"


def survey():
    if os.path.exists("none"):
        for name in WAYS + ["new"]:
            say(f"{name} is {'kept' if os.path.exists(name) and open(name).read(1) == 'x' else 'lost'}")
        return
    files = {way: File(way) for way in WAYS}
    os.sync()
    for way in WAYS:
        if way == "direct":  # it comes last, because any later sync could save it
            File("new").fsync(b"x", 0)
        say(attempt(files[way], way))
    fcntl.flock(files["none"].fd, fcntl.LOCK_EX)
    try:
        fcntl.flock(os.open("none", os.O_RDONLY), fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        say("flock excludes")
    return files  # keeps the mappings


def repeat(way):
    file, seen = File(way), set()
    while True:
        outcome = attempt(file, way)
        if outcome not in seen:
            say(outcome)
        seen.add(outcome)
        time.sleep(0.05)


class Store:
    def __init__(self, mode):
        self.mode, self.log, self.changed = mode, File("log"), threading.Condition()
        self.values, self.written = {}, 0
        while (record := struct.unpack("16sq", os.pread(self.log.fd, 24, self.written * RECORD)))[1]:
            self.values[record[0].rstrip(b"\0").decode()] = record[1]
            self.written += 1
        os.sync()
        self.durable = self.written
        if mode in ("group", "racy"):
            start(self.commit_groups)

    def commit_groups(self):
        while True:
            with self.changed:
                self.changed.wait_for(lambda: self.durable < self.written)
                covered = self.written
            os.fdatasync(self.log.fd)
            with self.changed:
                self.durable = self.written if self.mode == "racy" else covered
                self.changed.notify_all()

    def execute(self, key, value=None):
        with self.changed:
            if value:
                way = self.mode if self.mode in WAYS else "none"
                getattr(self.log, way)(struct.pack("16sq", key.encode(), int(value)), self.written * RECORD)
                self.values[key] = value
                self.written += 1
                if self.mode not in ("group", "racy"):
                    self.durable = self.written
                self.changed.notify_all()
            value, needed = self.values.get(key, "none"), self.written
            self.changed.wait_for(lambda: self.durable >= needed)
        return value

    def serve(self, client):
        for line in client.makefile():
            client.sendall(f"{self.execute(*line.split())}\n".encode())


def start(function, *arguments):
    threading.Thread(target=function, args=arguments).start()


store = Store(sys.argv[2])
surveyed = store.mode == "survey" and survey()
for name in SYNCS if store.mode == "faults" else []:
    start(repeat, name)
server = socket.create_server((sys.argv[1], 7000))
while True:
    start(store.serve, server.accept()[0])
