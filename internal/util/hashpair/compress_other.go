//go:build !amd64 || purego

package hashpair

const accelerated = false

func compress(_, _ *[8]uint32, _, _ *byte, _ int) { panic("hashpair: not accelerated") }
