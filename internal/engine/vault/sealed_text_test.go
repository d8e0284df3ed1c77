package vault_test

import (
	"testing"

	"graven/internal/engine/base"
)

func TestReadKeyAsSaved(t *testing.T) {
	o := base.Options{OpenKey: func(string, []byte) ([]byte, error) { return []byte("KEY\r\n"), nil }}
	for _, file := range []string{"KEY", "KEY\n", "KEY\r\n\r\n", "\ufeffKEY\n", "\xff\xfeK\x00E\x00Y\x00", "\ufeff" + base.SealedKey + "\r\n"} {
		if got, err := o.ReadKey("log.skey", []byte(file)); got != "KEY" || err != nil {
			t.Errorf("%q: got %q, %v", file, got, err)
		}
	}
}
