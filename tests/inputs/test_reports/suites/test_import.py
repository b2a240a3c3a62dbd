def connect(timeout):
    raise ConnectionRefusedError(111, "Connection refused")

connect(timeout=1)

def test_connected():
    pass
