package local_test

import (
	"encoding/base64"
	"encoding/hex"
	"errors"
	"strings"
	"testing"

	"graven/internal/local"
)

func TestParseMasterKey(t *testing.T) {
	want := [32]byte{0: '\n', 1: 0xfb, 2: 0xff, 3: 0xff, 31: '\n'}
	inHex := hex.EncodeToString(want[:])
	for _, file := range []string{
		string(want[:]), inHex, inHex + "\n", "\ufeff" + strings.ToUpper(inHex) + "\r\n",
		base64.StdEncoding.EncodeToString(want[:]) + "\n", base64.RawURLEncoding.EncodeToString(want[:]),
	} {
		if key, err := local.ParseMasterKey([]byte(file)); err != nil || key != want {
			t.Errorf("%q gives %x, %v", file, key, err)
		}
	}
	for _, file := range []string{"", inHex[:32], inHex[:62], inHex + "00", inHex + "\n" + inHex, "a password with thirty-one chars"[:31] + "\n"} {
		if _, err := local.ParseMasterKey([]byte(file)); !errors.Is(err, local.ErrMasterKeyFormat) {
			t.Errorf("%q gives %v", file, err)
		}
	}
}
