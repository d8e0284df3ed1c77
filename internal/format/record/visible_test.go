package record

import "testing"

func TestAuthorshipNeedsAVisibleCharacter(t *testing.T) {
	for _, blank := range []string{" ", "\u00a0", "\u3000", "\u200b", "\u200d \u2060", "\ufeff", "\u00ad", "\u202e", "\u2800", "\u3164", "\ufe0f", "\u034f", "\U000e0041"} {
		if CheckReason(blank) == nil || CheckClaimedActor(blank) == nil {
			t.Errorf("%+q is accepted", blank)
		}
		for _, visible := range []string{".", "é", "理", "👍"} {
			if text := blank + visible + blank; CheckAuthorship(text, text) != nil {
				t.Errorf("%+q is refused", text)
			}
		}
	}
	if CheckReason("\x00\x1b") == nil {
		t.Error("a reason of control characters is accepted")
	}
}
