"""A node of sides.sh: sides.py PEER. It serves HTTP and a UDP echo, calls those of its peer, and prints each outcome."""
import socket
import sys
import threading
import time

peer = sys.argv[1]


def start(function, *arguments):
    threading.Thread(target=function, args=arguments).start()


def answer(connection):
    try:
        while connection.recv(100):
            connection.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")
    except OSError:
        connection.close()


def echo(server):
    while True:
        server.sendto(*server.recvfrom(100))


def connect(kind):
    s = socket.socket(type=kind)
    s.settimeout(2)
    s.connect((peer, 80))
    return s


def call(name, kind, is_kept):
    s, has_passed = None, False
    while True:
        try:
            s = s if s and is_kept else connect(kind)
            s.sendall(b"GET / HTTP/1.1\r\n\r\n")
            s.recv(100)
            if not has_passed:
                print(f"{name} began\n", end="")
                working.release()
            has_passed = True
        except OSError as error:
            if has_passed:
                time.sleep(1)  # After the run, the peer may be killed a moment before this node. That is no failure.
                print(f"{name} failed with {type(error).__name__}\n", end="")
                return
            s = None
        time.sleep(0.2)


def become_ready():
    for _ in range(3):
        working.acquire()
    with socket.create_server(("", 81)):
        time.sleep(100000)


working = threading.Semaphore(0)
listener, datagrams = socket.create_server(("", 80)), socket.socket(type=socket.SOCK_DGRAM)
datagrams.bind(("", 80))
start(echo, datagrams)
start(become_ready)
start(call, "new", socket.SOCK_STREAM, False)
start(call, "old", socket.SOCK_STREAM, True)
start(call, "udp", socket.SOCK_DGRAM, True)
while True:
    start(answer, listener.accept()[0])
