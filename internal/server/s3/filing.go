package s3

import (
	"cmp"
	"fmt"
	"mime"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/server/filing"
	"graven/internal/server/routes"
	"graven/internal/server/s3/object"
)

// ownHeader reads a header of Graven's HTTP API. Stock clients send it as user metadata.
func (q *request) ownHeader(name string) (string, error) {
	var found string
	for _, spelling := range []string{metaName(name), name} {
		for _, value := range q.r.Header.Values(spelling) {
			if value = decodeWords(value); found != "" && value != found {
				return "", invalidArgument("the request has several values for %s; send one", metaName(name))
			}
			found = value
		}
	}
	return found, nil
}

func (q *request) readAuthorship() (err error) {
	if q.reason, err = q.ownHeader(routes.ReasonHeader); err == nil {
		q.claimedActor, err = q.ownHeader(routes.ClaimedActorHeader)
	}
	return err
}

func (q *request) warn(warnings []string) {
	for _, text := range warnings {
		q.w.Header().Add(routes.WarningHeader, text)
	}
}

func metaName(header string) string { return metaPrefix + strings.ToLower(header) }

// decodeWords undoes RFC 2047, with which clients of S3 send metadata that is not ASCII.
func decodeWords(text string) string {
	if decoded, err := new(mime.WordDecoder).DecodeHeader(text); err == nil {
		return decoded
	}
	return text
}

// file refuses an object that its commit would refuse for its class, data subject or reason, and reports whether it will
// be encrypted. It fills in a data subject that is part of the key.
func file(v *vault.Vault, p *object.Put) (encrypted bool, err error) {
	bound, err := v.View().KeyBinding(p.Key)
	if err != nil {
		return false, err
	}
	p.DataSubject = cmp.Or(p.DataSubject, bound.SubjectIn(p.Key))
	if bound.RequireSubject && bound.SubjectSegment == 0 && p.DataSubject == "" {
		return false, fmt.Errorf("%w: %v; name it in %s", base.ErrDenied, bound, metaName(routes.SubjectHeader))
	}
	return filing.Check(v, vault.Tx{DataSubject: p.DataSubject, Reason: p.Reason, ClaimedActor: p.ClaimedActor}, p.Key)
}

// fileNew is [file] for the object that a request asks for. It refuses one that the request wants encrypted, unless its
// class is. Another class would have other periods and holds, so the header cannot choose one.
func (q *request) fileNew(v *vault.Vault, p *object.Put) (encrypted bool, err error) {
	if encrypted, err = file(v, p); err == nil && !encrypted && q.r.Header[encryptionHeader] != nil {
		err = invalidRequest(`the request asks for encryption, but the key's class is not encrypted; run "graven retention set CLASS --encrypt --vault %[1]s", `+
			`and "graven retention bind CLASS --prefix PREFIX --vault %[1]s" unless it is the vault's default class`, v.Name())
	}
	return encrypted, err
}

// subject returns the data subject of a version, if its key or its metadata names it. The ledger has only a pseudonym.
func (v version) subject() (string, error) {
	if !v.protection.HasSubject {
		return "", nil
	}
	then, err := v.vault.View().At(v.Entry.Seq)
	if err != nil {
		return "", err
	}
	bound, err := then.KeyBinding(v.Entry.Key)
	return cmp.Or(bound.SubjectIn(v.Entry.Key), decodeWords(v.Headers[metaName(routes.SubjectHeader)])), err
}

// keepsEncryption refuses a copy that would be in clear text although its source is not, or would escape the erasure of a
// data subject.
func keepsEncryption(from version, to *vault.Vault, p object.Put) error {
	subject, err := from.subject()
	if err != nil {
		return err
	}
	encrypts, err := file(to, &p)
	if err == nil && from.Encrypted && (!encrypts || from.protection.HasSubject && (subject == "" || subject != p.DataSubject)) {
		err = invalidRequest("the source is encrypted, and its copy would be in clear text or might not have its data subject; if that is intended, download it and upload it again")
	}
	return err
}
