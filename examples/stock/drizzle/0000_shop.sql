CREATE TABLE `orders` (
	`id` text PRIMARY KEY NOT NULL,
	`customer` text NOT NULL,
	`item` text NOT NULL,
	`status` text NOT NULL,
	`at` integer NOT NULL,
	FOREIGN KEY (`item`) REFERENCES `stock`(`item`) ON UPDATE no action ON DELETE no action
);
--> statement-breakpoint
CREATE INDEX `orders_by_customer` ON `orders` (`customer`,`at`);--> statement-breakpoint
CREATE TABLE `stock` (
	`item` text PRIMARY KEY NOT NULL,
	`count` integer NOT NULL
);
--> statement-breakpoint
-- Added by hand: the initial stock.
INSERT INTO `stock` VALUES ('tea', 3), ('coffee', 100), ('cocoa', 100000);
