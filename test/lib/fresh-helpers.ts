// Runs before each test file in a shared process. Helpers are evaluated anew, since they keep state and register hooks
// for the file that imports them. src stays loaded and optimised: Node.js holds it, not Vitest.
import { vi } from 'vitest';

vi.resetModules();
