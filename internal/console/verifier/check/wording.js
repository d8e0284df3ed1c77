// How the sentences of verdicts spell numbers and times.

/** @param {number} n */
export const number = (n) => n.toLocaleString("en");

/** A time of records, to the second. @param {string | number} when */
export const moment = (when) => (Number.isNaN(+new Date(when)) ? "an invalid time" : `${new Date(when).toISOString().slice(0, 19).replace("T", " ")} UTC`);
