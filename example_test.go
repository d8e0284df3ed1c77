package graven_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strings"

	"graven"
	"graven/local"
	"graven/proof"
	"graven/record"
	"graven/record/retention"
)

// Create a store, commit a value, and verify a proof of it with nothing but the vault's public key.
func Example() {
	ctx := context.Background()
	dir, err := os.MkdirTemp("", "example")
	check(err)
	defer os.RemoveAll(dir)

	store, err := local.Create(ctx, dir, graven.CreateOptions{}, graven.Options{})
	check(err)
	defer store.Close()
	vault, err := store.Vault(ctx, "main")
	check(err)

	tx := &graven.Tx{Actor: "alice"}
	tx.Put([]byte("order/7"), graven.Bytes([]byte("3 apples")), graven.PutOptions{})
	receipt, err := vault.Commit(ctx, tx)
	check(err)
	fmt.Println("committed record", receipt.Seq)

	file, err := vault.View().ProveKey([]byte("order/7"))
	check(err)

	// The rest needs no store.
	verifier, err := proof.NewVerifier(vault.VKeys()[0])
	check(err)
	result, err := verifier.Verify(file)
	check(err)
	check(result.CheckSubject("order/7"))
	fmt.Println("3 apples:", result.CheckValue(strings.NewReader("3 apples")) == nil)
	fmt.Println("4 apples:", result.CheckValue(strings.NewReader("4 apples")) == nil)
	// Output:
	// committed record 2
	// 3 apples: true
	// 4 apples: false
}

// An ID makes a retry safe: the second commit writes nothing, and returns the first receipt.
func ExampleVault_Commit_retry() {
	_, vault, cleanUp := newStore()
	defer cleanUp()

	for range 2 {
		tx := &graven.Tx{Actor: "till-3", ID: "sale-1041"}
		tx.Put([]byte("sale/1041"), graven.Bytes([]byte("12.50")), graven.PutOptions{})
		receipt, err := vault.Commit(context.Background(), tx)
		check(err)
		fmt.Println("record", receipt.Seq, "replayed:", receipt.Replayed)
	}
	// Output:
	// record 2 replayed: false
	// record 2 replayed: true
}

// A condition detects a change that another writer made after the read.
func ExampleVault_Commit_condition() {
	_, vault, cleanUp := newStore()
	defer cleanUp()
	put(vault, "stock/apples", "10")
	read, err := vault.View().Get([]byte("stock/apples"))
	check(err)

	put(vault, "stock/apples", "4") // another writer

	tx := &graven.Tx{}
	unchanged := record.Cond{Kind: record.AtSeq, Seq: read.Seq}
	tx.Put(read.Key, graven.Bytes([]byte("7")), graven.PutOptions{If: &unchanged})
	_, err = vault.Commit(context.Background(), tx)
	fmt.Println("conflict:", errors.Is(err, graven.ErrConflict))
	// Output: conflict: true
}

// Stage streams a value of any size to disk. A read can then verify and return just a range of it.
func ExampleVault_Stage() {
	_, vault, cleanUp := newStore()
	defer cleanUp()
	ctx := context.Background()

	content, err := vault.Stage(ctx, strings.NewReader(strings.Repeat("0123456789", 100_000)))
	check(err)
	defer content.Discard()
	tx := &graven.Tx{}
	tx.Put([]byte("scan"), content, graven.PutOptions{})
	_, err = vault.Commit(ctx, tx)
	check(err)

	view := vault.View()
	entry, err := view.Get([]byte("scan"))
	check(err)
	value, err := view.Value(entry)
	check(err)
	part := make([]byte, 4)
	_, err = value.ReadAt(part, 500_003)
	check(err)
	fmt.Printf("%d bytes, %s at offset 500003\n", value.Size(), part)
	// Output: 1000000 bytes, 3456 at offset 500003
}

func ExampleView_List() {
	_, vault, cleanUp := newStore()
	defer cleanUp()
	put(vault, "order/8", "1 pear")
	put(vault, "order/7", "3 apples")
	put(vault, "stock/apples", "10")

	view := vault.View()
	for entry, err := range view.List(graven.Query{Prefix: []byte("order/")}) {
		check(err)
		fmt.Printf("%s = %s\n", entry.Key, text(view, entry))
	}
	// Output:
	// order/7 = 3 apples
	// order/8 = 1 pear
}

func ExampleView_History() {
	_, vault, cleanUp := newStore()
	defer cleanUp()
	put(vault, "price", "1.20")
	put(vault, "price", "1.35")

	view := vault.View()
	for entry, err := range view.History([]byte("price")) {
		check(err)
		fmt.Printf("version %d: %s\n", entry.N, text(view, entry))
	}
	// Output:
	// version 2: 1.35
	// version 1: 1.20
}

func ExampleView_At() {
	_, vault, cleanUp := newStore()
	defer cleanUp()
	first := put(vault, "price", "1.20")
	put(vault, "price", "1.35")

	past, err := vault.View().At(first.Seq)
	check(err)
	entry, err := past.Get([]byte("price"))
	check(err)
	fmt.Println(text(past, entry))
	// Output: 1.20
}

func ExampleStore_Check() {
	store, vault, cleanUp := newStore()
	defer cleanUp()
	put(vault, "order/7", "3 apples")

	report, err := store.Check(context.Background(), "main", graven.CheckOptions{})
	check(err)
	fmt.Println("records:", report.Records, "damaged:", report.Damaged())
	// Output: records: 4 damaged: false
}

func ExampleRetention_Shred() {
	ctx := context.Background()
	_, vault, cleanUp := newStore()
	defer cleanUp()
	by := retention.Change{Actor: "privacy office", Reason: "request 114"}
	_, err := vault.Retention().SetClass(ctx, retention.Class{Name: "customers", Mode: retention.Governance, Encrypt: true}, by)
	check(err)

	tx := &graven.Tx{Class: "customers", DataSubject: "c-81"}
	tx.Put([]byte("customers/81"), graven.Bytes([]byte("Ada Lovelace")), graven.PutOptions{})
	_, err = vault.Commit(ctx, tx)
	check(err)
	entry, err := vault.View().Get([]byte("customers/81"))
	check(err)
	fmt.Println(text(vault.View(), entry))

	_, err = vault.Retention().Shred(ctx, retention.ShredRequest{DataSubject: "c-81", Change: by})
	check(err)
	_, err = vault.View().Value(entry)
	fmt.Println("erased:", errors.Is(err, graven.ErrErased))
	// Output:
	// Ada Lovelace
	// erased: true
}

// newStore creates a store in a temporary directory, as the package example does.
func newStore() (store *graven.Store, vault *graven.Vault, cleanUp func()) {
	ctx := context.Background()
	dir, err := os.MkdirTemp("", "example")
	check(err)
	store, err = local.Create(ctx, dir, graven.CreateOptions{}, graven.Options{})
	check(err)
	vault, err = store.Vault(ctx, "main")
	check(err)
	return store, vault, func() { check(errors.Join(store.Close(), os.RemoveAll(dir))) }
}

func put(vault *graven.Vault, key, value string) *graven.Receipt {
	tx := &graven.Tx{}
	tx.Put([]byte(key), graven.Bytes([]byte(value)), graven.PutOptions{})
	receipt, err := vault.Commit(context.Background(), tx)
	check(err)
	return receipt
}

func text(view *graven.View, entry graven.Entry) string {
	value, err := view.Value(entry)
	check(err)
	content, err := value.Bytes()
	check(err)
	return string(content)
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
