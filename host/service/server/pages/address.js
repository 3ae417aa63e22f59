// The address of the page is its state: /flows/ID?at=RECORD&show=denied&q=TEXT
export function here() {
  const [, view, id] = location.pathname.split('/');
  return { view: view || 'overview', id: id ?? '', query: new URLSearchParams(location.search) };
}

/**
 * Changes the address. `changes` has new parameters; null removes one. With `replace`, the last address is not kept in
 * the history of the browser.
 */
export function go(view, id, changes = {}, replace = false) {
  const { query } = here();
  for (const [name, value] of Object.entries(changes)) {
    if (value === null) query.delete(name);
    else query.set(name, value);
  }
  const address = `/${view}${id ? `/${id}` : ''}${query.size ? `?${query}` : ''}`;
  if (replace) history.replaceState(null, '', address);
  else history.pushState(null, '', address);
  dispatchEvent(new PopStateEvent('popstate'));
}

/** The days from `from` to `to` in the address as parameters for the host, in the time zone of the browser. */
export function days() {
  const { query } = here();
  const begin = (name, later) => {
    const day = new Date(`${query.get(name)}T00:00`);
    return day.setDate(day.getDate() + later);
  };
  const limits = [['since_ns', begin('from', 0)], ['until_ns', begin('to', 1)]];
  return Object.fromEntries(limits.filter(([, ms]) => ms > 0).map(([name, ms]) => [name, `${ms}000000`]));
}

/** The parameters that name a thread. */
export const threadQuery = (thread, user, more = {}) => new URLSearchParams({ thread, ...(user && { user }), ...more });
