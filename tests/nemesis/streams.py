"""The two nodes of streams.sh. The client sends one request for each fault, and prints what it saw."""
import errno
import http.client
import http.server
import socket
import sys
import threading
import time

effects = []


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        self.rfile.read(int(self.headers["Content-Length"] or 0))
        effects.append(self.path)
        counted = self.headers["Count"]
        body = str(effects.count(counted)).encode() if counted else b"x" * 3000
        *early, rest = self.headers.get("Hints", "").replace("~", "\r\n").encode().split(b"|")
        for piece in early:
            self.wfile.write(piece)
            time.sleep(0.01)
        self.wfile.write(rest + b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))

    do_POST = do_LIST = do_GET


def serve():
    http.server.ThreadingHTTPServer.handle_error = lambda *_: None
    for port in 82, 81, 80:
        threading.Thread(target=http.server.ThreadingHTTPServer(("", port), Handler).serve_forever).start()


def send(path, method="POST", body=b"", connection=None, **headers):
    connection = connection or http.client.HTTPConnection("server")
    try:
        connection.request(method, path, body, headers)
        answer = connection.getresponse()
        return answer.status, answer.read()
    except OSError as error:
        return errno.errorcode.get(error.errno), b""


def report(path, **options):
    print(path, send(path, **options)[0], "effects", send("/", Count=path)[1].decode())


def report_delay(path):
    def timed():
        began = time.monotonic()
        status = send(path)[0]
        print(path, status, f"took {time.monotonic() - began:.1f}")

    thread = threading.Thread(target=timed)
    thread.start()
    time.sleep(0.1)
    print(path, "meanwhile", send("/", Count=path)[1].decode())
    thread.join()


def raw(port, *pieces):
    with socket.create_connection(("server", port)) as s:
        for piece in pieces:
            s.sendall(piece)
            time.sleep(0.01)
        return s.makefile("rb").read()


def report_hints(name, hints):
    """The server sends `hints` before its answer, with a line break for each ~ and a pause for each |."""
    answer = raw(80, b"GET /after/hints HTTP/1.1\r\nConnection: close\r\nHints: %s\r\n\r\n" % hints)
    print("hints", name, *(head.split()[1].decode() for head in answer.split(b"\r\n\r\n")[:-1]))


def ask():
    pooled = http.client.HTTPConnection("server")
    send("/", connection=pooled)
    with socket.create_server(("", 80)):
        while send("/go")[0] == 200:
            time.sleep(0.05)
        report("/before/pooled", connection=pooled)
        report("/before/get", method="GET")
        for path in "/before/large", "/after/large":
            report(path, body=b"POST /go HTTP/1.1\r\n\r\n" * 5000)
        report("/after/continue", body=b"1", Expect="100-continue")
        report("/list", method="LIST")
        report("/after/list", method="LIST")
        report_hints("alone", b"HTTP/1.1 103 -~~|")
        report_hints("joined", b"HTTP/1.1 102 -~~HTTP/1.1 103 -~Link: a~~")
        report_hints("split", b"HTTP/1.1 103 -~Li|nk: a~|~|")
        report_hints("straddling", b"HTTP/1.1 103 -~Li|nk: a~~")
        for path in "/before?a=/b", "/after", "/abort", "/abort-after", "/other":
            report(path)
        print("half", sum(send("/half")[0] == 500 for _ in range(40)))
        print("pieces", raw(80, b"PO", b"ST /before HT", b"TP/1.1\r\n\r\n").split()[1].decode())
        request = b"POST /before/pipelined HTTP/1.1\r\n"
        print("pipelined", raw(80, request + b"\r\n" + request + b"Connection: close\r\n\r\n").count(b"200 OK"))
        print("closed after", len(raw(81, b"GET / HTTP/1.1\r\n\r\n")))
        print("HTTP/2", b"505" in raw(82, b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"))
        print("far", send("/", connection=http.client.HTTPConnection("far"))[0])
        for path in "/slow", "/slow-after", "/after/slow":
            report_delay(path)
        print("done")
        while send("/go")[0] != 200:
            time.sleep(0.2)
        print("healed")
        time.sleep(100000)


{"serve": serve, "ask": ask}[sys.argv[1]]()
