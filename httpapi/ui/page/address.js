// Keeps what the user chose to see in the fragment of the address, so that it can be shared and Back works.

// Has lease, find, holder, kind, sort and namespace, each only if it is set.
export let view = parse(location.hash);

let changed = () => {};
let saving = 0;

export function onViewChange(listener) {
  changed = listener;
}

// addressOf returns the address of the view after a change. '' removes a setting.
export function addressOf(change) {
  return `#${new URLSearchParams(Object.entries({...view, ...change}).filter(([, value]) => value))}`;
}

// Only a change of the open lease or the namespace adds an entry to the browser's history.
export function changeView(change) {
  const address = addressOf(change), next = parse(address);
  clearTimeout(saving);
  if (next.lease !== view.lease || next.namespace !== view.namespace) {
    save();
    history.pushState(null, '', address);
  } else {
    saving = setTimeout(save, 300); // browsers limit the rate of changes, and typing is faster
  }
  view = next;
  changed();
}

function save() {
  history.replaceState(null, '', addressOf({}));
}

function parse(fragment) {
  return Object.fromEntries(new URLSearchParams(fragment.slice(1)));
}

addEventListener('popstate', () => {
  clearTimeout(saving);
  view = parse(location.hash);
  changed();
});
