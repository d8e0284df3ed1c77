package main

import (
	"errors"
	"log/slog"
	"testing"
	"time"

	"filippo.io/age"

	"graven/internal/copy/keybackup"
	"graven/internal/engine/store"
)

// savedKeysOnce returns the metrics of a key backup that has made one round.
func savedKeysOnce(t *testing.T, store *store.Store) *keybackup.Follower {
	t.Helper()
	key, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	to, err1 := keybackup.ParseRecipients([]byte(key.Recipient().String()))
	place, err2 := keybackup.Open(t.TempDir(), nil)
	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}
	f := keybackup.Follow(store, keybackup.FollowOptions{Place: place, Recipients: to, Archive: "s3://records", Every: time.Hour, Logger: slog.New(slog.DiscardHandler)})
	f.Close()
	return f
}
