// Name of the key with an import's position (importing.ts).

export const IMPORT_KEY = 'holdfast:import';
