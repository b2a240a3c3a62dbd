use Test::More tests => 2;
is("connection refused", "", "pay");
BAIL_OUT("the ledger is corrupt");
pass("total");
