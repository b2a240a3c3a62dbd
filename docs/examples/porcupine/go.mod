module porcupine-check

go 1.27

require (
	github.com/anishathalye/porcupine v1.3.1
	harrow v0.0.0
)

replace harrow => ../../../targets/clients/go
