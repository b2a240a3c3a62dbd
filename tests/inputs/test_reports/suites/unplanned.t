use Test::More;
is("connection refused", "", "pay");
die "the ledger is corrupt\n";
done_testing;
