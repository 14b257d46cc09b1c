// Bloom filters: the BF commands, and their type.
import type { Feature } from '../feature.ts';
import { bloomCommands } from './machine/commands.ts';
import { bloomType } from './machine/type.ts';

export const bloom: Feature = { commands: bloomCommands, types: [bloomType] };
