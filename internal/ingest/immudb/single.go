package immudb

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"net/url"
	"time"

	"graven/internal/ingest"
	"graven/internal/util/slicex"
)

// This file reads single values, where a page of transactions does not have them.

// accept sets the value of e to the result of a request. If the server cannot send the value, it returns the reason.
func accept(t *transaction, e *entry, value []byte, err error) (missing Outcome, _ error) {
	switch {
	case err == nil && e.matches(value):
		e.Value = value
		return "", nil
	case err == nil:
		return "", wrongValue(t.Header.ID, e)
	case !tooLarge(err) && !valueGone(err) && !refused(err, "not found", "does not exist", "expired entry", "resolution limit"):
		return "", damageFound(t.Header.ID, err)
	}
	return whyMissing(t, e), nil
}

func whyMissing(t *transaction, e *entry) Outcome {
	switch {
	case e.expired(time.Now()):
		return Expired
	case t.withheld == Truncated:
		return Truncated
	}
	return Unreadable
}

// loadKey makes sure that an entry of the key space has its value, or says why it cannot.
func (s *Source) loadKey(ctx context.Context, t *transaction, e *entry) (missing Outcome, err error) {
	if e.loaded() {
		return "", nil
	}
	if t.withheld == "" {
		return whyMissing(t, e), nil
	}
	var answer struct {
		Key, Value   []byte
		ReferencedBy *struct {
			AtTx uint64 `json:"atTx,string"`
		}
	}
	path := fmt.Sprintf("/db/get/%s?atTx=%d", base64.URLEncoding.EncodeToString(e.Key[1:]), t.Header.ID)
	_, err = s.call(ctx, path, nil, &answer)
	value := append([]byte{plainValue}, answer.Value...)
	if answer.ReferencedBy != nil { // the server has followed the reference
		value = binary.BigEndian.AppendUint64([]byte{referenceValue}, answer.ReferencedBy.AtTx)
		value = append(append(value, spaceKeys), answer.Key...)
	}
	return accept(t, e, value, err)
}

// loadRow does the same for a row. The server finds it only through its table as it is now, which is nil if it has
// been dropped.
func (s *Source) loadRow(ctx context.Context, t *transaction, e *entry, now *table, key []cell) (missing Outcome, err error) {
	if e.loaded() {
		return "", nil
	}
	if now == nil {
		return whyMissing(t, e), nil
	}
	values := slicex.Map(key, cell.parameter)
	var answer struct{ SQLEntry struct{ Value []byte } }
	row := map[string]any{"table": now.Name, "pkValues": values, "atTx": t.Header.ID}
	request := map[string]any{"sqlGetRequest": row, "proveSinceTx": t.Header.ID}
	if _, err = s.call(ctx, "/db/verifiable/sqlget", request, &answer); refused(err, "key not found") {
		// That request does not wait until the table's index has the transaction, but a query does. Its result is not needed.
		query := fmt.Sprintf("SELECT 1 FROM %s LIMIT 1", ingest.Quote(now.Name))
		_, _ = s.call(ctx, "/db/sqlquery", map[string]string{"sql": query}, &struct{}{})
		_, err = s.call(ctx, "/db/verifiable/sqlget", request, &answer)
	}
	return accept(t, e, answer.SQLEntry.Value, err)
}

// loadDocument reads a document, and returns the name of its collection. The API does not say which collection has
// a table number, so the first document of each table is looked for in all of them.
func (s *Source) loadDocument(ctx context.Context, t *transaction, e *entry, table uint32, id []byte) (collection string, missing Outcome, err error) {
	names := []string{s.collections[table]}
	if names[0] == "" {
		if names, err = s.collectionNames(ctx); err != nil {
			return "", "", err
		}
	}
	for _, name := range names {
		var answer struct {
			CollectionID    uint32
			EncodedDocument []byte
		}
		path := fmt.Sprintf("/v2/collection/%s/document/%s/proof", url.PathEscape(name), hex.EncodeToString(id))
		_, err := s.call(ctx, path, map[string]uint64{"transactionId": t.Header.ID, "proofSinceTransactionId": t.Header.ID}, &answer)
		if err == nil && answer.CollectionID != table {
			continue
		}
		if missing, err := accept(t, e, answer.EncodedDocument, err); err != nil {
			return "", "", err
		} else if missing == "" {
			s.collections[table] = name
			return name, "", nil
		}
	}
	return s.collections[table], Unreadable, nil
}

func (s *Source) collectionNames(ctx context.Context) (names []string, err error) {
	var answer struct{ Collections []struct{ Name string } }
	_, err = s.call(ctx, "/v2/collections", nil, &answer)
	if _, is := errors.AsType[*refusal](err); is {
		return nil, fmt.Errorf("listing the source's document collections: %w", err)
	}
	for _, c := range answer.Collections {
		names = append(names, c.Name)
	}
	return names, err
}
