// Machine version of this build. It stands apart from the machine, which consensus does not load.

/** Newest version that this build can run; an entry that needs a later one stops the node. */
export const MACHINE_VERSION = 8;
