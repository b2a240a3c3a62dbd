use Test::More tests => 2;
is("connection refused", "", "pay");
die "the ledger is corrupt\n";
pass("total");
