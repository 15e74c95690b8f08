import { lengthOf } from "../../commands/status-text.ts";
import type { DashboardData } from "../dashboard-data.ts";
import { Section, Sentence, useFirst } from "./parts.tsx";

const SHOWN = 12;

/** What happened, the latest first. */
export function Events({ events, atMs }: DashboardData) {
  const [shown, more] = useFirst([...events].reverse(), SHOWN);
  if (events.length === 0) return null;
  return (
    <Section id="events" title="Events">
      <table class="events">
        <thead>
          <tr>
            <th scope="col">When</th>
            <th scope="col">Event</th>
            <th scope="col">Group</th>
          </tr>
        </thead>
        <tbody>
          {shown.map(({ atMs: then, message, group }) => (
            <tr key={`${then} ${group} ${message}`}>
              <td class="when">{lengthOf(atMs - then)} ago</td>
              <td>
                <Sentence text={message} />
              </td>
              <td>{group}</td>
            </tr>
          ))}
        </tbody>
      </table>
      {more}
    </Section>
  );
}
