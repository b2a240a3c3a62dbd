"""A stand-in for your server. A connection carries one line of JSON values, with tabs between them:
KEY reads, KEY NEW writes, and KEY OLD NEW compares first."""

import os
import socket
import sys
import threading
import zlib
from contextlib import suppress
from typing import BinaryIO, NoReturn

values: dict[bytes, bytes] = {}
lock = threading.Lock()


def stop(error: OSError) -> NoReturn:
    """After a failed write or sync, nobody knows what the disk has. The next start finds out."""
    print(f"stopping: {error}", file=sys.stderr, flush=True)
    os._exit(1)


def record(key: bytes, value: bytes) -> bytes:
    return b"%s\t%s\t%d\n" % (key, value, zlib.crc32(key + value))


def write_durably(file: BinaryIO, data: bytes) -> None:
    file.write(data)
    file.flush()
    os.fsync(file.fileno())


def recover() -> BinaryIO:
    """Reads the log, and writes it again, since what can be read after a crash may not be on the disk yet."""
    with suppress(FileNotFoundError), open("log", "rb") as old:
        for line in old:
            fields = line.split(b"\t")
            if len(fields) == 3 and line == record(fields[0], fields[1]):  # a crash may tear the last record
                values[fields[0]] = fields[1]
    new = open("log.new", "wb")
    write_durably(new, b"".join(record(key, value) for key, value in values.items()))
    os.replace("log.new", "log")
    os.fsync(os.open(".", os.O_RDONLY))  # a file's name is durable only after a sync of its directory
    return new


def perform(key: bytes, *arguments: bytes) -> bytes:
    value = values.get(key, b"null")
    if len(arguments) == 2 and arguments[0] != value:
        return b"mismatch"
    if arguments:
        value = values[key] = arguments[-1]
        try:
            write_durably(log, record(key, value))
        except OSError as error:
            stop(error)
    return value


def answer(connection: socket.socket) -> None:
    with suppress(OSError), connection, connection.makefile("rb") as lines:  # the client may be gone
        line = lines.readline()
        if line.endswith(b"\n"):
            with lock:
                result = perform(*line[:-1].split(b"\t"))
            connection.sendall(result + b"\n")


try:
    log = recover()
except OSError as error:
    stop(error)
listener = socket.create_server((sys.argv[1], 7000))
while True:
    threading.Thread(target=answer, args=[listener.accept()[0]]).start()
