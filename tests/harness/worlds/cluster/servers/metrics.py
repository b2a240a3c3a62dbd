"""Serves Prometheus metrics on ADDRESS:9100, with the rarer forms of the text format: metrics.py ADDRESS"""
import socket
import sys

PAGES = {
    b"/metrics": rb'''# HELP plain A comment.
plain 1.5e3 1700000000000
plain_too 7
  labelled{ z="}, \"<b>\\", a="1", } -2
labelled{a="2"} 3
undefined NaN
broken{a="1 5
''' + b"".join(b'wide{i="%d"} 1\n' % i for i in range(70)),
    b"/html": b"<html>\nnot metrics \xff\n</html>",
}
HERE = sys.argv[1].encode()
REDIRECTS = {
    b"/moved": (307, b"/a/b/c?x=/y"),
    b"/a/b/c?x=/y": (301, b"../d#e"),
    b"/a/d": (302, b"?f"),
    b"/a/d?f": (303, b"//app:9100/named"),
    b"/named": (308, b"HTTP://%s:9100/metrics" % HERE),
    b"/loop": (302, b"loop"),
    b"/away": (302, b"http://other:9100/metrics"),
    b"/with-user": (302, b"http://%s:9100@other:9100/metrics" % HERE),
    b"/ftp": (302, b"ftp://app/metrics"),
    b"/port": (302, b"http://app:9101/metrics"),
}

server = socket.create_server((sys.argv[1], 9100))
hanging = []
while True:
    connection, _ = server.accept()
    path = b"".join(connection.recv(4096).split()[1:2])
    if path == b"/hang":
        hanging.append(connection)
        continue
    if path in REDIRECTS:
        connection.sendall(b"HTTP/1.0 %d -\r\nlocation: %s\r\n\r\n" % REDIRECTS[path])
    elif path:
        connection.sendall(b"HTTP/1.0 %d -\r\n\r\n%s" % (200 if path in PAGES else 404, PAGES.get(path, b"")))
    connection.close()
