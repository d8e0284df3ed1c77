package vaulttest

import (
	"flag"
)

var Update = flag.Bool("update", false, "write the samples of docs/format.md again")
