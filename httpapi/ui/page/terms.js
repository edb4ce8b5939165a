// Condenses the versions of a lease into terms, oldest first. A term is a time in which one holder, or none, had it without a break.

const maxTerms = 100;

// addVersion appends a version of the lease. `consecutive` means that no version is missing before it.
export function addVersion(terms, version, consecutive) {
  const {holder, evicted, acquireTime, renewTime, lasts, skew, revision, holderWritten, renewalWritten} = version;
  const last = terms.at(-1), time = renewTime ?? last?.lastRenewal;
  if (time === undefined) return;
  // A patch of the holder leaves the times of the former one, and some electors release without a time.
  const stamped = time !== last?.lastRenewal && !evicted;
  const written = holder === last?.holder ? renewalWritten : holderWritten;
  append(terms, {
    holder, evicted, acquireTime, lasts, skew, consecutive, stamped,
    run: version.job.run,
    firstRenewal: time, lastRenewal: time, // by the holder's clock
    written, lastWritten: stamped ? renewalWritten : undefined, // by the node's clock, if known
    firstRevision: revision, lastRevision: revision,
    longestPause: 0,
  });
}

// mergeTerms adds other terms of the same lease, which may overlap.
export function mergeTerms(terms, others) {
  const all = [...terms.splice(0), ...others];
  all.sort((a, b) => a.firstRevision - b.firstRevision || b.consecutive - a.consecutive);
  for (const term of all) append(terms, term);
}

function append(terms, next) {
  const last = terms.at(-1);
  if (last?.holder === next.holder && last.acquireTime === next.acquireTime) {
    const pause = next.consecutive ? next.firstRenewal - last.lastRenewal : 0;
    const expired = last.holder && last.lasts && pause > last.lasts;
    if (!expired) {
      extend(last, next, pause);
      return;
    }
    next.resumed = true; // it began with its first renewal, whatever acquireTime says
  }
  terms.push(next);
  if (terms.length > maxTerms) terms.shift();
}

function extend(term, {lastRevision, lastRenewal, lastWritten, lasts, skew, longestPause}, pause) {
  term.longestPause = Math.max(term.longestPause, longestPause, pause);
  if (lastRevision <= term.lastRevision) {
    term.skew ||= skew;
    return;
  }
  if (lastRenewal !== term.lastRenewal) term.lastWritten = lastWritten; // an edit is no renewal
  Object.assign(term, {lastRevision, lastRenewal, lasts, skew});
}
