"""A stand-in for your server. A connection carries one line: "KEY" reads, "KEY NEW" writes, "KEY OLD NEW" compares."""

import os
import socket
import sys
import threading

log = open("log", "a+")
log.seek(0)
values = {words[0]: words[1] for words in map(str.split, log) if words[2:] == ["end"]}  # a crash may cut a record
lock = threading.Lock()


def perform(key: str, *arguments: str) -> str:
    value = values.get(key, "null")
    if len(arguments) == 2 and arguments[0] != value:
        return "mismatch"
    if arguments:
        log.write(f"\n{key} {arguments[-1]} end")
        log.flush()
        os.fsync(log.fileno())
        value = values[key] = arguments[-1]
    return value


def answer(connection: socket.socket) -> None:
    with connection, connection.makefile() as lines:
        line = lines.readline()
        if line.endswith("\n"):
            with lock:
                connection.sendall(perform(*line[:-1].split(" ")).encode() + b"\n")


listener = socket.create_server((sys.argv[1], 7000))
while True:
    threading.Thread(target=answer, args=[listener.accept()[0]]).start()
