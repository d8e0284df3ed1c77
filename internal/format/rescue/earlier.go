package rescue

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
)

// earlier has the SHA-256 of each README.txt and rescue.sh that an earlier release wrote.
var earlier = []string{
	"89eeb969f914b4f83009968590fff7a93b9d6d5efc0653e7e7b7b90c4c3d4931",
	"f0868e12332f7318affdb6e5b1b8bfa645d8816c9b1113a407de617583ef136f",
	"2b62b96c5680612229040bf295261ee09a3bd15b77a328298777600d12dab3be",
	"940cd4434c550e46cad376e8943d49d83047ad06442a4c5c965456c0cf23a836",
	"b2a6c23112d8a32c41927f9021e89fd8fe3f757113f8f490e71e59ddac67eeb7",
	"8ac581981f41f236aa6cecddb3f0ddfb4c94910f90532d16676e38ff6b627990",
	"8717d29ebef56a1e8d030cb3cddaafed8d49a7773ce40cde222d12d6e7595ccc",
	"15b5bb3fb76e181f6d9c0b43cf4b855602c6e8aed7fb9931101d2b960552d56e",
	"8a33c4feb9ddc17586526d2f7eee84c1ebe15bce62dfc2d6931d8d5094dbca67",
	"7f50c468cca966e7ff7b2da6e807886d23f2128a7f87e3982149cc8234b6339e",
	"d5408c1ebe29cb08304800a30b8162a4b32d837e337036a9bb33884b4aaab9f1",
}

// IsEarlier reports whether a text is the README.txt or the rescue.sh of an earlier release.
func IsEarlier(text []byte) bool {
	sum := sha256.Sum256(text)
	return slices.Contains(earlier, hex.EncodeToString(sum[:]))
}
