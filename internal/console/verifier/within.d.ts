/** As the option `within` of verify, this reads graven-rows 3: rows that changed again within their commit. */
export const within: object;
