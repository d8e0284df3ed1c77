package builtin

import (
	"crypto/md5"  //nolint:gosec // RFC 9562 prescribes it for version 3
	"crypto/sha1" //nolint:gosec // and this for version 5
	"encoding/binary"
	"hash"

	"graven/internal/sql/types"
)

func withVersion(u types.UUID, version byte) types.UUID {
	u[6], u[8] = u[6]&0x0f|version<<4, u[8]&0x3f|0x80
	return u
}

// uuidFunctions adds the functions of uuid-ossp (RFC 9562).
func uuidFunctions(m Registry) {
	m.Add("uuid_nil", "", "uuid", func(*Env, []any) (any, error) { return types.UUID{}, nil })
	for name, digit := range map[string]string{"dns": "0", "url": "1", "oid": "2", "x500": "4"} {
		m.Add("uuid_ns_"+name, "", "uuid", func(*Env, []any) (any, error) {
			return types.Parse(types.Of(types.UUIDs), "6ba7b81"+digit+"-9dad-11d1-80b4-00c04fd430c8")
		})
	}
	for version, sum := range map[byte]func() hash.Hash{3: md5.New, 5: sha1.New} {
		m.Add("uuid_generate_v"+string('0'+rune(version)), "uuid text", "uuid", func(_ *Env, a []any) (any, error) {
			namespace, h := a[0].(types.UUID), sum()
			h.Write(append(namespace[:], a[1].(string)...))
			return withVersion(types.UUID(h.Sum(nil)[:16]), version), nil
		})
	}
	m.Add("uuid_generate_v4", "", "uuid", func(e *Env, _ []any) (any, error) {
		var u types.UUID
		err := e.ReadRandom(u[:])
		return withVersion(u, 4), err
	}).Wild = true
	// Both use a random node with the multicast bit, so that no hardware address is stored.
	for _, name := range []string{"uuid_generate_v1", "uuid_generate_v1mc"} {
		m.Add(name, "", "uuid", func(e *Env, _ []any) (any, error) {
			const gregorianToUnix = 122192928000000000 // in units of 100 ns
			var u types.UUID
			err := e.ReadRandom(u[8:])
			ticks := uint64(e.Now().UnixNano()/100 + gregorianToUnix)
			binary.BigEndian.PutUint32(u[:], uint32(ticks))
			binary.BigEndian.PutUint16(u[4:], uint16(ticks>>32))
			binary.BigEndian.PutUint16(u[6:], uint16(ticks>>48))
			u[10] |= 0x03
			return withVersion(u, 1), err
		}).Wild = true
	}
}
