module project

go 1.19

require harrow v0.0.0

replace harrow => ./harrow
