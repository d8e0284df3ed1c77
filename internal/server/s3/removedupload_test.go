package s3

import "testing"

func TestAnUploadEndsWithItsDraft(t *testing.T) {
	c := newClient(t)
	id := c.beginUpload("k")
	part := c.uploadPart("k", id, 1, "hello")
	d, err := c.Vault.Draft(id)
	c.Must(err)
	c.Must(d.Discard())
	c.complete("404 NoSuchUpload", "k", id, part)
}
