package main

import (
	"context"

	"graven/bench/avl"
)

// avlPeer is an authenticated tree that computes a root for each transaction but does not sync it.
type avlPeer struct{ avl.Tree }

// avlKinds are the trees that the build tags select.
func avlKinds() (all []kind) {
	for _, k := range avl.Kinds() {
		all = append(all, kindOf(k.Name, k.Module, func(_ context.Context, dir string) (*avlPeer, error) {
			tree, err := k.Open(dir)
			return &avlPeer{tree}, err
		}))
	}
	return all
}

// durable reports whether a peer is a store whose commits survive a crash. The workloads that
// measure durability take no others.
func durable(p Peer) bool { return can[Store](p) && !can[*avlPeer](p) }

func (p *avlPeer) Commit(_ context.Context, entries []Entry) error {
	keys, values := make([][]byte, len(entries)), make([][]byte, len(entries))
	for i, e := range entries {
		keys[i], values[i] = e.Key, e.Value
	}
	return p.Tree.Commit(keys, values)
}

func (p *avlPeer) Get(_ context.Context, key []byte) ([]byte, error) {
	value, err := p.Tree.Get(key)
	if err == nil && value == nil {
		return nil, errAbsent
	}
	return value, err
}
