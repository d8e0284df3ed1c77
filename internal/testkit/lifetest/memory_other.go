//go:build !linux

package lifetest

func memoryFolder() string { return "" }
