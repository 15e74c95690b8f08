import type { DashboardData } from "../dashboard-data.ts";
import { Bar, Count, namesOf, Section, useFirst } from "./parts.tsx";
import { consumptionsOf } from "./stream-consumer-rows.ts";

const SHOWN = 12;

/** The table of stream consumers and their missed values, slowest first. */
export function Streams({ streams, nodes }: DashboardData) {
  const [shown, more] = useFirst(consumptionsOf(streams), SHOWN);
  if (streams.length === 0) return null;
  const addressOf = (id: string | undefined) => nodes.find((node) => node.id === id)?.address;
  return (
    <Section
      id="streams"
      title={streams.some(({ name }) => name.startsWith("topic:")) ? "Streams and topics" : "Streams"}
    >
      <table>
        <thead>
          <tr>
            <th scope="col">Stream</th>
            <th scope="col">Consumer</th>
            <th scope="col">Producers</th>
            <th scope="col">Receiving</th>
            <th scope="col" class="number">
              Total missed
            </th>
            <th scope="col" class="number">
              Queued
            </th>
          </tr>
        </thead>
        <tbody>
          {shown.map(({ stream, id, name, producers, share, missed, queued }) => (
            <tr key={`${id} ${name} ${stream}`}>
              <th scope="row">{stream}</th>
              <td data-label="Consumer" class="whole">
                <span>
                  {name ?? "none"} <span class="soft">{addressOf(id)}</span>
                </span>
              </td>
              <td data-label="Producers" class="whole">
                {producers?.length === 0 ? "none" : namesOf(producers ?? ["–"])}
              </td>
              <td data-label="Receiving" class={share === undefined ? "nothing" : "whole"}>
                {share === undefined ? (
                  <span class="soft">idle</span>
                ) : (
                  <Bar part={share} isBad={share < 1} text={shareText(share)} />
                )}
              </td>
              <td data-label="Total missed" class="number">
                <Count of={missed} />
              </td>
              <td data-label="Queued" class="number">
                <Count of={queued} />
              </td>
            </tr>
          ))}
        </tbody>
      </table>
      {more}
    </Section>
  );
}

/** A consumer that misses one value of a million does not get all of them. */
function shareText(share: number): string {
  return share === 1 ? "all" : `${Math.floor(share * 100)} %`;
}
