// Says in words what a recorded read asked for. The read ledger has the request as the server got it.

const subjects = new Map(Object.entries({
  size: 'a checkpoint of the log', handover: 'the changes of the signing key', record: 'a record', op: 'an operation of a record', signed: 'a signed record', transition: 'a group of records',
  list: 'a list of table rows or settings', count: 'a count of table rows or settings', past: 'a table row or a setting', history: 'the history of a table row or a setting', space: 'a table row or a setting',
}));
const routes = new Map(Object.entries({ packages: 'an audit package', records: 'a record', log: 'the log', values: 'a value', versions: 'a search of documents', events: 'events', retention: 'retention' }));
const messages = new Map(Object.entries({
  ProveConsistency: 'a checkpoint of the log', ListRecords: 'records of the log', Follow: 'new records of the log', Find: 'the records that have a given value',
  ListHolds: 'the legal holds', Shred: 'the report of an erasure', Dispose: 'the report of a disposal',
}));
const methods = new Map(Object.entries({ Prove: 'proof', Get: 'value', GET: 'download', HEAD: 'headers', POST: 'query' }));

/** @param {string} how such as ListRecords */
export const methodText = (how) => methods.get(how) ?? how.replace(/(?<=[a-z])(?=[A-Z][a-z])/g, ' ').replace(/\b[A-Z](?=[a-z])/g, (c) => c.toLowerCase());

/** The statements in the body of a request to /sql/, if it is one. @param {string} body */
function statementsIn(body) {
  try {
    return [JSON.parse(body)].flat().map(({ sql }) => sql).filter(Boolean).join('; ');
  } catch {
    return '';
  }
}

/**
 * SQL, and whatever else has no description here, stays as it is.
 * @param {string} how
 * @param {string} query a message of the typed API, a path or a statement
 */
export function requestText(how, query) {
  if (query.startsWith('/')) return routes.get(query.split(/[/?]/)[1]) ?? query;
  const [, word = '', seq] = (how === 'Prove' && /"subject":"(\w+):(\d+")?/.exec(query)) || [];
  if (word === 'record' && seq) return `record ${seq.slice(0, -1)}`;
  return subjects.get(word) ?? messages.get(how) ?? (statementsIn(query) || query);
}
