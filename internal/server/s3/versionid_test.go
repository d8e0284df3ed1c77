package s3

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"graven/internal/engine/vault"
	"graven/internal/storage/fsx"
)

// loseLast writes some versions that are then lost: the vault continues under a new origin from before them.
func (c *client) loseLast(key string, n int) (ids []string) {
	c.Must(c.Store.Close())
	older := c.Disk.(*fsx.Mem).Clone()
	c.restart()
	for range n {
		ids = append(ids, c.put(key, "lost"))
	}
	newest := c.Vault.View().Checkpoint()
	c.Disk = older
	c.restart()
	c.Must(c.Store.Release("main"))
	_, err := c.Store.AdoptNewOrigin(c.T.Context(), "main", vault.NewOriginOptions{Reason: "a fire", Newest: [][]byte{newest}})
	c.Must(err)
	c.restart()
	return ids
}

func TestTheIDOfALostVersionNamesNoOther(t *testing.T) {
	c := newClient(t)
	kept := map[string]string{c.put("k", "first"): "first"}
	var lost []string
	for round := range 2 {
		lost = append(lost, c.loseLast("k", 4)...)
		for i := range 4 {
			body := strconv.Itoa(10*round + i)
			kept[c.put("k", body)] = body
		}
	}
	listed, reused := c.want("200", "GET /main?versions", "").Body.String(), 0
	for id, body := range kept {
		r := c.want("200", "GET /main/k?versionId="+id, "")
		if r.Body.String() != body || r.header("x-amz-version-id") != id || !strings.Contains(listed, ">"+id+"<") {
			t.Errorf("version %s has %q and the id %s, expected %q", id, r.Body, r.header("x-amz-version-id"), body)
		}
		if slices.ContainsFunc(lost, func(old string) bool { seq, _, _ := strings.Cut(old, "-"); return seq == r.header("Graven-Seq") }) {
			reused++
		}
	}
	if reused < 2 {
		t.Fatalf("%d numbers of lost records were used again", reused)
	}
	for _, id := range lost {
		c.want("404 NoSuchVersion", "GET /main/k?versionId="+id, "")
		c.want("204", "DELETE /main/k?versionId="+id, "")
	}
	for id := range kept {
		c.want("200", "GET /main/k?versionId="+id, "")
	}
	c.want("400 InvalidArgument", "GET /main/k?versionId=2-0", "")
}
