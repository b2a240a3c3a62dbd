import pytest

def total(timeout):
    return 1000

def pay():
    raise ConnectionRefusedError(111, "Connection refused")

@pytest.fixture
def ledger():
    yield
    raise RuntimeError("the ledger is corrupt")

def test_passes():
    pass

def test_total():
    assert total(timeout=1) == 500

def test_explained():
    assert total(timeout=1) == 500, "charged twice"

def test_bare():
    assert not total(timeout=1)

def test_text():
    assert "paid twice" == "paid once"

def test_pay(ledger):
    pay()

@pytest.mark.xfail
def test_known():
    assert False

def test_colours():
    raise ValueError("charged \x1b[1mtwice\x1b[0m")
