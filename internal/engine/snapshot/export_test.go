package snapshot

var RememberIDsAfter = rememberIDs
