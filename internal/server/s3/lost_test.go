package s3

import (
	"strings"
	"testing"
)

func TestListingNamesAMissingDataKey(t *testing.T) {
	c := newBoundClient(t)
	c.Lose(func() { c.put("c/ann/1", "secret") })
	message := c.want("503 ServiceUnavailable", "GET /main?list-type=2", "").text("Message")
	for _, part := range []string{"c/ann/1", "the keyring lacks data key", "graven keyring write-off"} {
		c.equal(message+" has "+part, strings.Contains(message, part), true)
	}
	c.WriteOff()
	c.want("200", "GET /main?list-type=2", "")
	c.want("410 ObjectLost", "GET /main/c/ann/1", "")
}
