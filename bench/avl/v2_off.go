//go:build !iavl || !cgo

package avl

func v2Kinds() []Kind { return nil }
