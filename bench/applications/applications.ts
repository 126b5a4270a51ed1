/** The applications, their traffic, and how many requests they get. */
import type { Mix } from './traffic.js';

export interface Application {
  readonly mix: Mix;
  /** The numbers of requests, in hundreds. */
  readonly hundreds: { readonly warmUp: number; readonly paced: number; readonly saturated: number };
  /** True if the sides would compete for the cores even at modest traffic, so that they must take turns. */
  readonly isHeavy: boolean;
}

const SHOP: Mix = {
  pages: {
    product: { share: 40, of: 'item', isPublic: true },
    category: { share: 22, of: 'group', isPublic: true },
    cart: { share: 13, of: 'user' },
    menu: { share: 8, isPublic: true },
    search: { share: 5, of: 'item', isPublic: true },
    account: { share: 5, of: 'user' },
  },
  changes: {
    profile: { share: 1, of: 'user', page: 'account' },
    cart: { share: 4, of: 'user', page: 'cart' },
    price: { share: 1, of: 'item', page: 'product' },
    description: { share: 1, of: 'item', page: 'product' },
  },
};

const ADMIN_TOOL: Mix = {
  pages: {
    flag: { share: 36, of: 'item' },
    list: { share: 20, of: 'group' },
    account: { share: 10, of: 'user' },
    overview: { share: 10 },
    history: { share: 5, of: 'item' },
    projects: { share: 5 },
    strategies: { share: 5, of: 'item' },
    context: { share: 5 },
  },
  changes: {
    rollout: { share: 2, of: 'item', page: 'strategies' },
    description: { share: 2, of: 'item', page: 'flag' },
  },
};

export const APPLICATIONS = {
  vendure: { mix: SHOP, hundreds: { warmUp: 10, paced: 3, saturated: 10 }, isHeavy: false },
  medusa: { mix: SHOP, hundreds: { warmUp: 5, paced: 2, saturated: 5 }, isHeavy: true },
  unleash: { mix: ADMIN_TOOL, hundreds: { warmUp: 10, paced: 4, saturated: 10 }, isHeavy: false },
} satisfies Record<string, Application>;
export type ApplicationName = keyof typeof APPLICATIONS;
