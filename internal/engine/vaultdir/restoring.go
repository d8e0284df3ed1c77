package vaultdir

// RestoringFile marks the folder of an unfinished restore that can be resumed. It is empty, and no vault has it.
const RestoringFile = "restoring"
