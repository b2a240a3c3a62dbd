import pytest

def test_pay():
    raise ConnectionRefusedError(111, "Connection refused")

def test_ledger():
    pytest.exit("the ledger is corrupt")

def test_total():
    pass
