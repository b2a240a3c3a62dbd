"""A client program for toy.py, whose requests and answers have harrow's fields already."""
import _socket as socket  # starts sooner than socket
import json
import sys

PORT = 7000
connections = {}


def perform(request, line):
    address, sent, answer = request["address"], False, b""
    connection = connections.pop(address, None)
    try:
        fresh, connection = not connection, connection or socket.socket()
        connection.settimeout(request["timeout"] * 0.4)
        if fresh:
            connection.connect((address, PORT))
        sent = True
        connection.sendall(line.encode())
        while not answer.endswith(b"\n"):
            data = connection.recv(1 << 16)
            if not data:
                raise ConnectionError("the server closed the connection")
            answer += data
    except OSError as error:
        connection.close()
        return {"type": "info" if sent else "retry", "error": str(error)}
    connections[address] = connection
    return json.loads(answer)


print(json.dumps({"type": "ready"}), flush=True)
for line in sys.stdin:
    request = json.loads(line)
    print(json.dumps({"id": request["id"], "node": request["node"], **perform(request, line)}), flush=True)
