package main

import (
	"context"

	"graven"
)

// check is checkStore for a caller that has opened the store.
func (a *app) check(ctx context.Context, s *graven.Store, o graven.CheckOptions) error {
	if err := s.Close(); err != nil {
		return err
	}
	return a.checkStore(ctx, o)
}
