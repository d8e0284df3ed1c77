package client_test

import (
	"context"
	"fmt"
	"log"
	"net/http/httptest"
	"os"
	"path/filepath"

	"graven"
	"graven/client"
	enginestore "graven/internal/engine/store"
	"graven/internal/server"
	"graven/local"
	"graven/record"
)

// A client wants the server's address, a token, and the log's key, which comes from somebody who
// is trusted.
const token = "0123456789abcdef0123456789abcdef"

func Example() {
	ctx := context.Background()
	url, key, stop := open(ctx) // elsewhere: graven serve, and graven key
	defer stop()
	dir, err := os.MkdirTemp("", "client-")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	c, err := client.New(client.Options{URL: url, Vault: "main", VKey: key, Token: token, State: filepath.Join(dir, "checkpoint")})
	if err != nil {
		log.Fatal(err)
	}
	order := new(client.Tx).Put([]byte("order/7"), client.Bytes([]byte("3 apples")), client.PutOptions{If: &record.Cond{Kind: record.Absent}})
	if _, err := c.Commit(ctx, order); err != nil {
		log.Fatal(err)
	}
	found, err := c.Get(ctx, []byte("order/7"), record.Moment{})
	if err != nil {
		log.Fatal(err) // also if the server's answer does not prove what it says
	}
	fmt.Printf("%s, version %d\n", found.Content, found.N)
	// Output: 3 apples, version 1
}

func open(ctx context.Context) (url, key string, stop func()) {
	dir, err := os.MkdirTemp("", "server-")
	if err != nil {
		log.Fatal(err)
	}
	store, err := local.Create(ctx, dir, graven.CreateOptions{}, graven.Options{})
	if err != nil {
		log.Fatal(err)
	}
	v, err := store.Vault(ctx, "main")
	if err != nil {
		log.Fatal(err)
	}
	h, err := server.New((*enginestore.Store)(store), server.Options{Token: token})
	if err != nil {
		log.Fatal(err)
	}
	s := httptest.NewServer(h)
	return s.URL, v.VKeys()[0], func() {
		s.Close()
		h.Close()
		_ = store.Close() // its folder goes too
		_ = os.RemoveAll(dir)
	}
}
