package local_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"

	"graven"
	"graven/local"
	"graven/proof"
)

// This example opens a store, commits a value, proves it and verifies the proof.
func ExampleOpenOrCreate() {
	ctx := context.Background()
	dir, err := os.MkdirTemp("", "ledger-")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)

	store, err := local.OpenOrCreate(ctx, dir, graven.CreateOptions{}, graven.Options{})
	if err != nil {
		log.Fatal(err)
	}
	defer store.Close()
	vault, err := store.Vault(ctx, "main")
	if err != nil {
		log.Fatal(err)
	}

	tx := &graven.Tx{Actor: "alice"}
	tx.Put([]byte("order/7"), graven.Bytes([]byte("3 apples")), graven.PutOptions{})
	if _, err := vault.Commit(ctx, tx); err != nil {
		log.Fatal(err)
	}
	proofFile, err := vault.View().ProveKey([]byte("order/7"))
	if err != nil {
		log.Fatal(err)
	}

	// Verification needs only the proof and the verifier key, not the store.
	verifier, err := proof.NewVerifier(vault.VKeys()[0])
	if err != nil {
		log.Fatal(err)
	}
	result, err := verifier.Verify(proofFile)
	if err != nil {
		log.Fatal(err)
	}
	if err := result.CheckSubject("order/7"); err != nil {
		log.Fatal(err)
	}
	for _, value := range []string{"3 apples", "4 apples"} {
		fmt.Printf("%s: %t\n", value, result.CheckValue(strings.NewReader(value)) == nil)
	}
	// Output:
	// 3 apples: true
	// 4 apples: false
}
