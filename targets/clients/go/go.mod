module harrow

go 1.19
