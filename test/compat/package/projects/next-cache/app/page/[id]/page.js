import { stamp } from "../../../stamp.js";

export const generateStaticParams = () => [{ id: "0" }];

export default async function Page({ params }) {
  return <p>{await stamp((await params).id)}</p>;
}
