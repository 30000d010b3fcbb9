-- MariaDB dump
CREATE TABLE `orders` (`id` int NOT NULL AUTO_INCREMENT PRIMARY KEY, `token` varchar(64) NOT NULL) ENGINE=InnoDB;
-- Dump completed
