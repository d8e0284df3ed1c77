package s3

import (
	"context"
	"fmt"
	"testing"
	"time"

	"graven/internal/engine/vault"
)

// BenchmarkListingOverMarkers reports how much slower a listing over 20,000 delete markers is once a version is deleted.
func BenchmarkListingOverMarkers(b *testing.B) {
	var clients [2]*client
	for i := range clients {
		c, tx := newClient(b), &vault.Tx{}
		for n := range 20_000 {
			tx.Delete(fmt.Appendf(nil, "k/%06d", n), vault.DeleteOptions{AllowAbsent: true})
		}
		_, err := c.Vault.Commit(context.Background(), tx)
		c.Must(err)
		clients[i] = c
	}
	clients[1].want("204", "DELETE /main/k/x?versionId="+clients[1].put("k/x", "v"), "")
	var took [2]time.Duration
	for b.Loop() {
		for i, c := range clients {
			start := time.Now()
			c.send("GET /main?list-type=2", "")
			took[i] += time.Since(start)
		}
	}
	b.ReportMetric(float64(took[1])/float64(took[0]), "times")
}
