package restoring

var CompareRecoveryPoint = (*Run).compareRecoveryPoint
