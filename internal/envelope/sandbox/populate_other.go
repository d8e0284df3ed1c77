//go:build darwin || freebsd

package sandbox

func populate([]byte) {}
