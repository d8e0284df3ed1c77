// Package remote tests that the command does through --server what it does on a store.
package remote
