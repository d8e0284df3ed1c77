package jsontext

import "testing"

func TestHalfSurrogate(t *testing.T) {
	for text, want := range map[string]bool{
		`""`: false, `"a"`: false, `"\\ud800"`: false, `"\ufffd"`: false, `"\ud83d\ude00"`: false, `"\uD83D\uDE00\ud83d\ude00"`: false,
		`"\ud800"`: true, `"\ude00"`: true, `"\ud83dx"`: true, `"\ud83d\n"`: true, `"\ud83d\u0041"`: true, `"\ude00\ud83d"`: true,
		`"\ud83d\ud83d\ude00"`: true, `"\\\ud800"`: true, `"\\\\ud800"`: false,
	} {
		if got := halfSurrogate([]byte(text)); got != want {
			t.Errorf("halfSurrogate(%s) = %v", text, got)
		}
	}
}
