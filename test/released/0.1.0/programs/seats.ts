// A program of the README of version 0.1.0. Later versions must compile and run it.
import { command, defineMachine, Rejection } from "mosaik";
import { z } from "zod";

export const Seats = defineMachine("seats", {
  state: () => ({ taken: new Map<number, string>() }),
  commands: {
    take: command(
      z.object({ seat: z.number().int().min(1).max(100), name: z.string() }),
      (seats, { seat, name }, { timeMs }) => {
        const holder = seats.taken.get(seat);
        if (holder !== undefined) throw new Rejection("taken", { by: holder }); // its caller gets `command-rejected`
        seats.taken.set(seat, name);
        return { seat, since: timeMs };
      },
    ),
  },
  queries: { holder: (seats, seat: number) => seats.taken.get(seat) },
});
