module harrow

go 1.27
