//go:build !iavl

package avl

func memiavlKinds() []Kind { return nil }
