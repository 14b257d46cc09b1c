// Suggestions for autocompletion: the FT.SUG commands, and their type. They have nothing to do with indexes.
import type { Feature } from '../feature.ts';
import { suggestionCommands } from './machine/commands.ts';
import { suggestionsType } from './machine/type.ts';

export const suggestions: Feature = { commands: suggestionCommands, types: [suggestionsType] };
