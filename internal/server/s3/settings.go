package s3

// Tools read the settings of a bucket to copy or to show them. For a feature that Graven lacks, they get what S3 answers
// for a bucket that does not use it.

import (
	"encoding/xml"
	"net/http"

	"graven/internal/engine/vault"
	"graven/internal/server/s3/object"
)

// settingOf returns the rules of one of the bucket's settings.
func settingOf[T any](q *request, s object.Setting) ([]T, error) {
	v, _, err := q.caller.Open(q.bucket, Look, nil)
	if err != nil {
		return nil, err
	}
	return object.Rules[T](object.Open(v), s)
}

func (q *request) deleteSetting(plan func(*object.Bucket, *vault.Tx) error) error {
	err := q.skipBody()
	if err == nil {
		_, err = q.commit(Manage, nil, plan)
	}
	return q.noContent(err)
}

// noContent answers with the status 204, unless there is an error.
func (q *request) noContent(err error) error {
	if err == nil {
		q.w.WriteHeader(http.StatusNoContent)
	}
	return err
}

// absent answers for a setting that no bucket has, with an error code.
func absent(code string) func(*request) error {
	return func(q *request) error {
		if err := q.look(); err != nil {
			return err
		}
		return refuse(http.StatusNotFound, code, "the bucket has no such setting")
	}
}

// constant answers for a setting that is the same in every bucket.
func constant(root string, document any) func(*request) error {
	return func(q *request) error {
		if err := q.look(); err != nil {
			return err
		}
		return q.answer(root, document)
	}
}

// deleteAbsent removes a setting that no bucket has.
func (q *request) deleteAbsent() error {
	return q.deleteSetting(func(*object.Bucket, *vault.Tx) error { return nil })
}

type granteeXML struct {
	Schema string `xml:"xmlns:xsi,attr"`
	Type   string `xml:"xsi:type,attr"`
	ownerXML
}

type grantXML struct {
	Grantee    granteeXML
	Permission string
}

type aclXML struct {
	Owner  *ownerXML
	Grants []grantXML `xml:"AccessControlList>Grant"`
}

// privateACL is that of every bucket and object: it grants nothing, and leaves access to the vault's grants.
var privateACL = aclXML{everyone, []grantXML{{granteeXML{"http://www.w3.org/2001/XMLSchema-instance", "CanonicalUser", *everyone}, "FULL_CONTROL"}}}

func (q *request) getObjectACL() error {
	if _, err := q.protection(); err != nil {
		return err
	}
	return q.answer("AccessControlPolicy", privateACL)
}

// putACL accepts only the ACL that everything has. Tools that copy an object put the source's.
func (q *request) putACL() error {
	text, err := q.readBody(smallDocument)
	if err != nil {
		return err
	}
	var wanted aclXML
	if len(text) > 0 && xml.Unmarshal(text, &wanted) != nil {
		return refuse(http.StatusBadRequest, "MalformedACLError", "the body is not an AccessControlPolicy")
	}
	for _, g := range wanted.Grants {
		if g.Grantee.ID != everyone.ID || g.Permission != "FULL_CONTROL" {
			return notImplemented("ACLs; grants decide who has access")
		}
	}
	if len(q.key) == 0 {
		return q.look()
	}
	v, _, err := q.caller.Open(q.bucket, Write, q.key)
	if err == nil {
		_, err = find(object.Open(v), q.key, q.query)
	}
	return err
}

// getEncryption reports whether new objects are encrypted, unless a longer prefix has a binding.
func (q *request) getEncryption() error {
	v, _, err := q.caller.Open(q.bucket, Look, nil)
	if err != nil {
		return err
	}
	bound, err := v.View().KeyBinding(nil)
	if err != nil {
		return err
	}
	if encrypts, err := v.CheckFiling(&vault.Tx{Class: bound.Class}); err != nil {
		return err
	} else if !encrypts {
		return refuse(http.StatusNotFound, "ServerSideEncryptionConfigurationNotFoundError", "the bucket's default class is not encrypted")
	}
	return q.answer("ServerSideEncryptionConfiguration", struct {
		Algorithm string `xml:"Rule>ApplyServerSideEncryptionByDefault>SSEAlgorithm"`
	}{encryptionAlgorithm})
}

// putEncryption is refused, because encrypting a class cannot be undone, and needs a backup of the keyring.
func (q *request) putEncryption() error {
	return notImplemented(`PutBucketEncryption; run "graven --vault %s retention set main --encrypt", with the name of the default class`, q.bucket)
}
