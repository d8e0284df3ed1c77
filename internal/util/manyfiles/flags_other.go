//go:build !linux

package manyfiles

const openFlags = 0
