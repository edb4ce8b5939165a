import { inTab } from './browser.js';
import { servers } from './cluster.js';

export default {
  'the balancer and every node serve the page': inTab(async (tab) => {
    for (const server of servers) {
      await tab.open('', server);
      await tab.sees('#noleases', /no leases yet/);
      await tab.sees('#verdict', /^All members respond and node-\d leads/);
    }
  }),
};
