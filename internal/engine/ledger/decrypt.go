package ledger

import (
	"crypto/cipher"
	"errors"
	"fmt"
	"io"

	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/retain"
)

// Value opens the value of an entry, and decrypts it if it is encrypted.
func (w *View) Value(e Entry) (*Value, error) {
	if err := w.knowsEncryption(func() (*record.Op, error) { return w.opOf(e) }); err != nil {
		return nil, err
	}
	v, err := w.StoredValue(e)
	if err != nil || !w.mayEncrypt() {
		return v, w.shreddedFirst(err, func() (string, error) { return w.encryptionOf(&e) })
	}
	if err = w.decrypt(v); err == nil {
		v, err = w.openLines(v, e.Type)
	}
	if err != nil {
		return nil, fmt.Errorf("key %s: %w", base.KeyText(e.Key), err)
	}
	return v, nil
}

// ValueAt opens the value of a put or an append of record seq, and decrypts it if it is encrypted.
func (w *View) ValueAt(seq uint64, op *record.Op) (*Value, error) {
	return w.decrypted(op, func(op *record.Op) (*Value, error) { return w.StoredValueAt(seq, op) })
}

// ValueOf is [View.ValueAt] for any version with the bytes of an op.
func (w *View) ValueOf(op *record.Op) (*Value, error) { return w.decrypted(op, w.StoredValueOf) }

func (w *View) decrypted(op *record.Op, open func(*record.Op) (*Value, error)) (*Value, error) {
	if err := w.knowsEncryption(func() (*record.Op, error) { return op, nil }); err != nil {
		return nil, err
	}
	v, err := open(op)
	if err != nil || op.Enc == "" || !w.mayEncrypt() {
		return v, w.shreddedFirst(err, func() (string, error) { return op.Enc, nil })
	}
	if err := w.decrypt(v); err != nil {
		return nil, err
	}
	if v.dataKey == nil || v.dataKey.ID.Name() != op.Enc {
		return nil, fmt.Errorf("%w: value %v is not encrypted with %s, as its record says", base.ErrDamaged, op.Value, op.Enc)
	}
	return w.openLines(v, op.Type)
}

// mayEncrypt reports whether the vault can have encrypted values. A policy of an unknown version may allow them.
func (w *View) mayEncrypt() bool {
	return (w.policy.Retains() || w.policy.Lacks != "") && w.ledger.DataKeys != nil
}

// IsEncrypted reports whether a value begins with the header of one of the vault's data keys, and returns its id. The
// index does not say which versions are encrypted, so this decides. No value in clear text may pass this test.
func (w *View) IsEncrypted(value []byte) (id encryption.KeyID, is bool, err error) {
	if id, is = encryption.KeyIDOf(value); !is || !w.mayEncrypt() {
		return id, false, nil
	}
	if w.ledger.DataKeys.Cached(id) != nil {
		return id, true, nil
	}
	_, marker, err := retain.MarkerOf(factLog{w.ledger, w.head.Size}, id)
	return id, marker.Seq != 0, err
}

// decrypt makes v yield its plaintext, if it is encrypted. The stored bytes were verified, and belong to v alone.
func (w *View) decrypt(v *Value) error {
	header := v.whole
	if v.chunks != nil && v.size >= encryption.Overhead {
		header = make([]byte, encryption.Overhead)
		if _, err := v.ReadAt(header, 0); err != nil && !errors.Is(err, io.EOF) {
			return err
		}
	}
	id, has := encryption.KeyIDOf(header)
	if !has {
		return nil
	}
	data := w.ledger.DataKeys.Cached(id)
	if data == nil {
		_, is, err := w.IsEncrypted(header)
		if err != nil || !is {
			return err
		}
		if data, err = w.ledger.DataKeys.Key(id); err != nil {
			return err
		}
	}
	v.dataKey, v.salt, v.size = data, encryption.SaltOf(header), v.size-encryption.Overhead
	if v.chunks == nil {
		key := data.Derive(*v.salt)
		v.whole = key.CryptInPlace(v.whole)
	}
	return nil
}

// Key returns the key of an encrypted value, or nil.
func (v *Value) Key() *encryption.ValueKey {
	if v.dataKey == nil {
		return v.lineKeys
	}
	return new(v.dataKey.Derive(*v.salt))
}

// decryptTo writes the plaintext of a chunked value.
func (v *Value) decryptTo(w io.Writer) (int64, error) {
	d := &decrypter{to: w, stream: v.Key().Stream(0), skip: encryption.Overhead, buf: make([]byte, 64<<10)}
	_, err := v.chunks.WriteTo(d)
	return d.written, err
}

// decryptAt reads a range of the plaintext of a chunked value.
func (v *Value) decryptAt(p []byte, off int64) (int, error) {
	if off < 0 {
		return 0, fmt.Errorf("%w: the offset %d is negative", base.ErrInvalid, off)
	}
	if uint64(off) >= v.size {
		return 0, io.EOF
	}
	n, err := v.chunks.ReadAt(p, off+encryption.Overhead)
	v.Key().Stream(uint64(off)).XORKeyStream(p[:n], p[:n])
	return n, err
}

// decrypter passes on the plaintext of the stored bytes that are written to it.
type decrypter struct {
	to      io.Writer
	stream  cipher.Stream
	skip    int // bytes of the header that are still to come
	buf     []byte
	written int64
}

func (d *decrypter) Write(p []byte) (int, error) {
	done := min(d.skip, len(p))
	d.skip -= done
	for done < len(p) {
		part := d.buf[:min(len(d.buf), len(p)-done)]
		d.stream.XORKeyStream(part, p[done:done+len(part)])
		n, err := d.to.Write(part)
		if done, d.written = done+n, d.written+int64(n); err != nil {
			return done, err
		}
		if n < len(part) {
			return done, io.ErrShortWrite
		}
	}
	return done, nil
}
