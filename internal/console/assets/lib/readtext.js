// Says in words what a recorded read asked for. The read ledger has the request as the server got it.

const subjects = new Map(Object.entries({
  size: 'a checkpoint of the log', handover: 'the changes of the signing key', record: 'a record', op: 'an operation of a record', signed: 'a signed record', transition: 'a group of records',
  list: 'a list of table rows or settings', count: 'a count of table rows or settings', past: 'a table row or a setting', history: 'the history of a table row or a setting', space: 'a table row or a setting',
}));
const routes = new Map(Object.entries({ packages: 'an audit package', records: 'a record', log: 'the log', values: 'a value', versions: 'a search of documents', events: 'events', sql: 'the result of a query', retention: 'retention' }));
const methods = new Map(Object.entries({ Prove: 'proof', Get: 'value', GET: 'download', HEAD: 'headers', SQL: 'SQL' }));

/** @param {string} how such as ListRecords */
export const methodText = (how) => methods.get(how) ?? how.replace(/(?<=[a-z])(?=[A-Z][a-z])/g, ' ').replace(/\b[A-Z](?=[a-z])/g, (c) => c.toLowerCase());

/** A statement of SQL stays as it is. @param {string} query a message of the typed API, a path or a statement */
export function requestText(query) {
  if (query.startsWith('/')) return routes.get(query.split('/')[1]) ?? query.split('?')[0];
  if (!query.startsWith('{')) return query;
  const [, word = '', seq] = /"subject":"(\w+):(\d+")?/.exec(query) ?? [];
  if (word === 'record' && seq) return `record ${seq.slice(0, -1)}`;
  return subjects.get(word) ?? (query.includes('"value":') ? 'the records that have a given value' : 'records of the log');
}
