"""A client program without a library, for store.py of docs/guides/your-own-system.md."""
import http.client, json, sys

connections = {}

def perform(request):
    f, value, address = request["f"], request["value"], request["address"]
    if address not in connections:
        connection = http.client.HTTPConnection(address, 8080, timeout=request["timeout"] * 0.8)
        try:
            connection.connect()
        except OSError as error:
            return {"type": "retry", "error": str(error)}  # nothing was sent
        connections[address] = connection
    headers = {"Old": json.dumps(value[0])} if f == "cas" else {}
    body = None if f == "read" else json.dumps(value[1] if f == "cas" else value)
    try:
        connections[address].request("GET" if f == "read" else "PUT", "/k/" + request["key"], body, headers)
        response = connections[address].getresponse()
        text = response.read()
    except (OSError, http.client.HTTPException) as error:
        connections.pop(address).close()
        return {"type": "info", "error": str(error)}  # it may have happened
    if response.status == 412:
        return {"type": "fail", "error": "mismatch"}
    return {"type": "ok", "value": json.loads(text or "null")}

print(json.dumps({"type": "ready"}), flush=True)
for line in sys.stdin:
    request = json.loads(line)
    print(json.dumps({"id": request["id"], "node": request["node"], **perform(request)}), flush=True)
