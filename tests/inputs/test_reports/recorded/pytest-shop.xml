<?xml version="1.0" encoding="utf-8"?><testsuites><testsuite name="pytest" errors="1" failures="6" skipped="1" tests="8" time="0.154" timestamp="2027-01-03T09:29:27.450867" hostname="host"><testcase classname="test_shop" name="test_passes" time="0.001" /><testcase classname="test_shop" name="test_total" time="0.001"><failure message="assert 1000 == 500&#10; +  where 1000 = total(timeout=1)">def test_total():
&gt;       assert total(timeout=1) == 500
E       assert 1000 == 500
E        +  where 1000 = total(timeout=1)

test_shop.py:18: AssertionError</failure></testcase><testcase classname="test_shop" name="test_explained" time="0.001"><failure message="AssertionError: charged twice&#10;assert 1000 == 500&#10; +  where 1000 = total(timeout=1)">def test_explained():
&gt;       assert total(timeout=1) == 500, "charged twice"
E       AssertionError: charged twice
E       assert 1000 == 500
E        +  where 1000 = total(timeout=1)

test_shop.py:21: AssertionError</failure></testcase><testcase classname="test_shop" name="test_bare" time="0.001"><failure message="assert not 1000&#10; +  where 1000 = total(timeout=1)">def test_bare():
&gt;       assert not total(timeout=1)
E       assert not 1000
E        +  where 1000 = total(timeout=1)

test_shop.py:24: AssertionError</failure></testcase><testcase classname="test_shop" name="test_text" time="0.001"><failure message="AssertionError: assert 'paid twice' == 'paid once'&#10;  - paid once&#10;  + paid twice">def test_text():
&gt;       assert "paid twice" == "paid once"
E       AssertionError: assert 'paid twice' == 'paid once'
E         - paid once
E         + paid twice

test_shop.py:27: AssertionError</failure></testcase><testcase classname="test_shop" name="test_pay" time="0.000"><failure message="ConnectionRefusedError: [Errno 111] Connection refused">ledger = None

    def test_pay(ledger):
&gt;       pay()

test_shop.py:30: 
_ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ 

    def pay():
&gt;       raise ConnectionRefusedError(111, "Connection refused")
E       ConnectionRefusedError: [Errno 111] Connection refused

test_shop.py:7: ConnectionRefusedError</failure></testcase><testcase classname="test_shop" name="test_pay" time="0.000"><error message="failed on teardown with &quot;RuntimeError: the ledger is corrupt&quot;">@pytest.fixture
    def ledger():
        yield
&gt;       raise RuntimeError("the ledger is corrupt")
E       RuntimeError: the ledger is corrupt

test_shop.py:12: RuntimeError</error></testcase><testcase classname="test_shop" name="test_known" time="0.001"><skipped type="pytest.xfail" message="" /></testcase><testcase classname="test_shop" name="test_colours" time="0.001"><failure message="ValueError: charged #x1B[1mtwice#x1B[0m">def test_colours():
&gt;       raise ValueError("charged \x1b[1mtwice\x1b[0m")
E       ValueError: charged #x1B[1mtwice#x1B[0m

test_shop.py:37: ValueError</failure></testcase></testsuite></testsuites>