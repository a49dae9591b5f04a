// Gives each cell of a table with three or more columns the title of its column, which book.css shows on a phone.
for (const table of document.querySelectorAll("main table")) {
  const titles = [...table.querySelectorAll("th")].map((cell) => cell.textContent);
  if (titles.length < 3) continue;
  table.classList.add("wide");
  for (const cell of table.querySelectorAll("td")) cell.dataset.label = titles[cell.cellIndex];
}
