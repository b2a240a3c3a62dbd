module project

go 1.27

require harrow v0.0.0

replace harrow => ./harrow
