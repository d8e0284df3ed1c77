package immudb

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"net/url"
	"strconv"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"
)

// The first byte of a value in immudb's key space.
const (
	plainValue = iota
	referenceValue
)

const (
	referenceType = "application/vnd.graven.immudb-reference+json"
	jsonType      = "application/json"
	// documentColumn is the column of a collection's table that holds the whole document.
	documentColumn = 2
)

// translate returns the write for an entry, and notes its outcomes. A write without a key means that there is none.
func (w *keyWriter) translate(ctx context.Context, t *transaction, e *evidence) (write Write, err error) {
	e.what = keyText(e.Key[1:])
	switch e.Key[0] {
	case spaceKeys:
		return w.translateKey(ctx, t, e)
	case spaceSets:
		write, err = w.translateMember(e)
	case spaceDocuments:
		write, err = w.translateDocument(ctx, t, e)
	default:
		e.note(Unsupported)
	}
	e.StoredAs = keyText(write.Key)
	return write, err
}

func (w *keyWriter) translateKey(ctx context.Context, t *transaction, e *evidence) (Write, error) {
	key, elsewhere := w.names.key(&e.entry)
	// Without its value, a version becomes a delete. Otherwise an older value would look current.
	write := Write{Key: key, Delete: true}
	missing, err := w.source.loadKey(ctx, t, &e.entry)
	if err != nil {
		return write, err
	}
	value := fields{rest: e.Value}
	switch kind := value.number(1); {
	case e.Metadata.Deleted:
		e.note(Delete)
	case missing != "":
		e.note(missing)
	case kind == plainValue && !value.failed:
		write, e.Value = Write{Key: key, Value: value.rest}, nil
		e.note(Value)
	case kind == referenceValue && len(value.rest) > 9:
		at := value.number(8)
		write = Write{Key: key, Type: referenceType}
		write.Value, err = json.Marshal(map[string]any{"key": keyText(value.rest[1:]), "atTx": at})
		e.note(Reference)
	default:
		e.note(Unsupported)
	}
	if !write.Delete && e.Metadata.Expiration != nil {
		e.note(Expiring)
	}
	if elsewhere != "" {
		e.StoredAs = keyText(key)
		e.note(elsewhere)
	}
	return write, err
}

// translateMember handles a member of a sorted set. All its data is in the entry's key.
func (w *keyWriter) translateMember(e *evidence) (Write, error) {
	f := fields{rest: e.Key[1:]}
	set, number, member, at := f.sized(8), math.Float64frombits(f.number(8)), f.sized(8), f.number(8)
	if !f.exhausted() || len(member) == 0 || e.Metadata != (metadata{}) {
		e.note(Unsupported)
		return Write{}, nil
	}
	member = member[1:]
	text := strconv.FormatFloat(number, 'g', -1, 64)
	var score any = number
	if math.IsNaN(number) || math.IsInf(number, 0) {
		score = text
	}
	name := fmt.Sprintf("%s/%s/%s/%d", url.PathEscape(string(set)), url.PathEscape(string(member)), text, at)
	value, err := json.Marshal(map[string]any{"set": keyText(set), "key": keyText(member), "score": score, "atTx": at})
	e.note(SetMember)
	return Write{Key: w.names.own("sets", name), Value: value, Type: jsonType}, err
}

// translateDocument handles an entry of a collection, which immudb stores as a table of its own.
func (w *keyWriter) translateDocument(ctx context.Context, t *transaction, e *evidence) (Write, error) {
	k := parseSQLKey(e.Key)
	if k.kind != kindRow {
		e.what = "the definition of a document collection"
		e.note(NotRecreated)
		return Write{}, nil
	}
	f := fields{rest: k.rest}
	f.take(1)
	id := f.padded(uint64(max(len(f.rest)-4, 0)))
	if !f.exhausted() || len(id) == 0 {
		e.note(Unsupported)
		return Write{}, nil
	}
	e.what = fmt.Sprintf("document %x", id)
	collection, missing, err := w.source.loadDocument(ctx, t, &e.entry, k.table, id)
	if err != nil || collection == "" {
		e.note(missing)
		return Write{}, err
	}
	write := Write{Key: w.names.own("documents", fmt.Sprintf("%s/%x", url.PathEscape(collection), id)), Delete: true}
	columns, intact := parseRow(e.Value)
	var document structpb.Struct
	switch {
	case e.Metadata.Deleted:
		e.note(Delete)
	case missing != "":
		e.note(missing)
	case !intact || proto.Unmarshal(columns[documentColumn], &document) != nil:
		e.note(Unsupported)
	default:
		write = Write{Key: write.Key, Type: jsonType}
		write.Value, err = json.Marshal(document.AsMap())
		e.note(Document)
	}
	return write, err
}
