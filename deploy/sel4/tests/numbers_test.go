package tests

import (
	"testing"

	"graven/deploy/sel4/internal/services"
	"graven/internal/envelope/port"
	"graven/internal/envelope/wire"
)

func TestNumbersAgreeInCAndGo(t *testing.T) {
	peers := peerNumbers(t)
	for name, inGo := range map[string]services.Peer{
		"store_disk": services.PeerStoreDisk, "key_disk": services.PeerKeyDisk,
		"signer": services.PeerSigner, "storage": services.PeerStorage, "engine": services.PeerEngine,
	} {
		if peers[name] != int64(inGo) {
			t.Errorf("the domain %s is %d in C, and %d in Go", name, peers[name], inGo)
		}
	}

	startKind := wire.Append(nil, 0, &wire.Start{})[constantIn(t, "domains/engine.c", "KIND_OFFSET")]
	for file, constants := range map[string]map[string]int64{
		"lib/domain.h": {
			"SERVICE_OPEN": int64(services.LabelOpen), "SERVICE_SIGN": int64(services.LabelSign),
			"SERVICE_VERIFY": int64(services.LabelVerify), "SERVICE_FOUND": int64(services.LabelFound),
			"DISK_SIZE": int64(services.LabelDiskSize), "DISK_READ": int64(services.LabelDiskRead),
			"DISK_WRITE": int64(services.LabelDiskWrite), "DISK_FLUSH": int64(services.LabelDiskFlush),
			"PORT": int64(services.LabelPort), "WINDOW_BYTES": services.Window,
			"ERROR_IO": int64(port.ErrIO), "ERROR_MESSAGE": int64(port.ErrMessage),
		},
		"domains/engine.c":     {"MAX_CALLS": wire.MaxCalls, "MAX_REPLY": wire.MaxSignReply, "KIND_START": int64(startKind)},
		"domains/supervisor.c": {"MAX_FRAME": wire.MaxFrame},
	} {
		for name, inGo := range constants {
			if inC := constantIn(t, file, name); inC != inGo {
				t.Errorf("%s is %d in %s, and %d in Go", name, inC, file, inGo)
			}
		}
	}
	if services.Window < port.MaxData {
		t.Errorf("a window has %d bytes, but a message of the port may have %d", services.Window, port.MaxData)
	}
}
