"""A node of a cluster whose failover times are known. n1 leads, and sends heartbeats to n2 over one connection.

n2 takes over for good, at a time after the last heartbeat that depends on what it sees: a closed connection (a kill),
silence while n1's kernel accepts connections (a pause), or silence without that (a partition).
"""

import socket
import sys
import threading
import time

number, address, first, second = int(sys.argv[1]), *sys.argv[2:5]
after_kill_s, after_pause_s, after_partition_s = map(float, sys.argv[5:])
ROLE_PORT, HEARTBEAT_PORT, HEARTBEAT_S, SILENCE_S = 7000, 7001, 0.2, 0.5
leads_until = 0.0


def lead() -> None:
    global leads_until
    while True:
        try:
            with socket.create_connection((second, HEARTBEAT_PORT)) as connection:
                while connection.send(b".") and connection.recv(1):
                    leads_until = time.monotonic() + SILENCE_S
                    time.sleep(HEARTBEAT_S)
            return
        except OSError:
            if leads_until:
                return
            time.sleep(HEARTBEAT_S)


def delay_after_silence() -> float:
    try:
        socket.create_connection((first, ROLE_PORT), SILENCE_S).close()
        return after_pause_s
    except OSError:
        return after_partition_s


def stand_by() -> None:
    global leads_until
    with socket.create_server((address, HEARTBEAT_PORT)) as listener:
        connection = listener.accept()[0]
    connection.settimeout(SILENCE_S)
    heard, delay_s = time.monotonic(), after_kill_s
    with connection:
        try:
            while connection.recv(1) and connection.send(b"."):
                heard = time.monotonic()
        except TimeoutError:
            delay_s = delay_after_silence()
        except ConnectionError:
            pass
    time.sleep(max(heard + delay_s - time.monotonic(), 0))
    leads_until = float("inf")


if number <= 2:
    threading.Thread(target=lead if number == 1 else stand_by).start()
roles = socket.create_server((address, ROLE_PORT))
while True:
    with roles.accept()[0] as client:
        try:
            client.send(b"leader\n" if time.monotonic() < leads_until else b"follower\n")
        except OSError:
            pass
