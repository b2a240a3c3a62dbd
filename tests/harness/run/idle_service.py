"""A primary that sends its whole state to its backups, in the protocol of lib.raft_service. DEFECT plants a bug."""

import json
import os
import socket
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, urlsplit

ID, DEFECT = int(os.environ["ID"]), os.environ["DEFECT"]
BACKUPS = [peer.split("=")[1] for peer in os.environ["PEERS"].split(",")][1:]
state, lock = {"index": 0, "values": {}}, threading.Lock()
udp = socket.socket(type=socket.SOCK_DGRAM)
udp.bind((os.environ["ADDRESS"], 7000))


def push():
    for address in BACKUPS:
        udp.sendto(json.dumps(state).encode(), (address, 7000))


def lead():
    while DEFECT != "lazy":
        time.sleep(0.2)
        with lock:
            push()


def follow():
    while True:
        data = udp.recv(65536)
        try:
            with open("log", "ab", buffering=0) as log:
                log.write(data)
        except OSError:
            if DEFECT == "gives_up":
                return
        else:
            state.update(json.loads(data))


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def answer(self, status, body=""):
        self.wfile.write(f"HTTP/1.1 {status} -\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())

    def do_GET(self):
        if self.path == "/status":
            self.answer(200, json.dumps({"leader": 1, "term": 1, "applied": state["index"]}))
        else:
            self.do_PUT()

    def do_PUT(self):
        query = dict(parse_qsl(urlsplit(self.path).query, keep_blank_values=True))
        body = self.rfile.read(int(self.headers["Content-Length"] or 0)).decode()
        with lock:
            old = state["values"].get(query["name"], "")
            if ID != 1:
                return self.answer(503, "not the leader")
            if DEFECT == "stuck" and state["index"] >= 4:
                return self.answer(503, f"a handover to {BACKUPS[0]}:7000 is in progress at index {state['index']}")
            if query.get("old", old) != old:
                return self.answer(412)
            if self.command == "PUT":
                state["values"][query["name"]] = body
                state["index"] += 1
                push()
        return self.answer(200, old if self.command == "GET" else "")


threading.Thread(target=lead if ID == 1 else follow).start()
ThreadingHTTPServer((os.environ["ADDRESS"], 8080), Handler).serve_forever()
