//go:build linux || darwin || freebsd

package sandbox

import (
	"strings"
	"testing"

	"graven/internal/envelope/wire"
)

func TestBackgroundCalls(t *testing.T) {
	release := make(chan struct{})
	r := &run{Env: Env{Sign: func(request []byte) []byte { <-release; return append(request, '!') }}}
	r.background = newBackground()
	memory := make([]byte, 1<<16)
	r.memory.used = memory
	with := func(args ...uint64) call { return call{r, args} }

	copy(memory, "first")
	beginSign(with(7, 0, 5))
	copy(memory, "other") // the call has its own copy
	if n := collect(with(0, 100, 20)); n != 0 {
		t.Errorf("a call that has not ended gave %d bytes", n)
	}
	close(release)
	if got := string(memory[100 : 100+collect(with(1, 100, 20))]); got != "\x00\x00\x00\x07first!" {
		t.Errorf("the result is %q", got)
	}
	if n := collect(with(1, 100, 20)); n != 0 {
		t.Errorf("without a call, collect gave %d bytes", n)
	}

	for range wire.MaxCalls {
		beginSign(with(7, 0, 5))
	}
	defer func() {
		if r.background.close(); recover() == nil || !strings.Contains(r.ended.Error(), "call number 65") {
			t.Errorf("one call too many: %v", r.ended)
		}
	}()
	beginSign(with(7, 0, 5))
}
