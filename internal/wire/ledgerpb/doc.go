// Package ledgerpb has the messages of the typed API. What ends in .pb.go is made from
// ledger.proto, which says what they mean, by `make proto`.
package ledgerpb
