import type { Bytes, Predecessor } from "./index.js";

/** As the option `newOrigins` of verify, this reads the handovers and signed proofs of a log that has taken a new origin. */
export const newOrigins: object;
/** Describes a loss in one line. */
export function describeLoss(loss: Predecessor): string;
/**
 * Returns the statement with which a handover leaves `origin`, and the origin that it leads to, or null.
 * No trusted key is involved, so use the result only to explain a refusal.
 */
export function claimedLoss(handover: Bytes, origin: string): { loss: Predecessor; origin: string } | null;
